# Shell functions for what the guide to Patroni expects of its reader: a cluster at each site, here with one member and its own
# etcd. They need database_hosts.sh.

# boot_member HOST NETWORK [STANDBY-CLUSTER]
boot_member() {
    install -D "$(command -v etcd)" "$1/seed/usr/local/bin/etcd" && mkdir -p "$1/seed/etc/patroni" || return
    cat > "$1/seed/etc/patroni/config.yml" <<END
scope: $1
name: $1-1
etcd3: { host: "127.0.0.1:2379" }
restapi:
  listen: $2.51:8008
  connect_address: $2.51:8008
  authentication: { username: patroni, password: the-password-of-the-api }
bootstrap:
  dcs: { loop_wait: 2, $3 }
  initdb: [no-sync, { wal-segsize: "1" }]
postgresql:
  listen: 0.0.0.0:5432
  connect_address: $2.51:5432
  data_dir: /var/lib/postgresql/patroni
  bin_dir: /usr/lib/postgresql/15/bin
  basebackup: { checkpoint: fast }
  pg_hba: [local all all trust, "host all,replication all all md5"]
  authentication:
    superuser: { username: postgres, password: one }
    replication: { username: replicator, password: two }
END
    boot_host "$1"
}

start_member() {
    on "$1" <<'END'
install -d -o postgres /run/postgresql
systemd-run -u etcd /usr/local/bin/etcd --data-dir /run/etcd
systemctl start patroni
END
}

# Runs the commands from standard input at both sites, with west's name and addresses at west.
at_both_sites() {
    local commands && commands=$(cat) && on east "$commands" &&
        on west "$(sed 's/east/west/; s/192\.0\.2\.5/198.51.100.5/g' <<< "$commands")"
}
