# Shell functions for what the guide to PostgreSQL expects of its reader. They need database_hosts.sh.

# Starts Debian's cluster in the east, with systemd.
start_primary() {
    on_both <<'END' || return
echo "listen_addresses = '*'" >> /etc/postgresql/15/main/postgresql.conf
echo 'host replication replicator 198.51.100.50/32 trust' >> /etc/postgresql/15/main/pg_hba.conf
END
    on east 'systemctl start postgresql@15-main' && sql east 'CREATE ROLE replicator LOGIN REPLICATION; CREATE TABLE t (n int)'
}

# Starts a copy in the west. `pg_ctlcluster` does not use the unit when `postgres` runs it.
start_standby() {
    on west <<'END'
cd /
rm -r /var/lib/postgresql/15/main
install -d -o postgres /run/postgresql
runuser -u postgres -- pg_basebackup -h 192.0.2.50 -U replicator -D /var/lib/postgresql/15/main -R --checkpoint=fast
runuser -u postgres -- pg_ctlcluster 15 main start
! systemctl is-active postgresql@15-main
END
}

# Gives both hosts their token, the CA, and the agent.toml from standard input.
install_agent_files() {
    local settings host
    settings=$(cat)
    for host in east west; do
        put $host /etc/biplane/agent.token < orders-$host.token && put $host /etc/biplane/ca.crt < prod/ca.crt &&
            put $host /etc/biplane/agent.toml <<< "${settings//east/$host}" || return
    done
}

# Puts the programs where Debian's packages would. The hosts see this machine's files.
install_postgresql_18() {
    on_both <<< "mkdir /usr/lib/postgresql/18; ln -s $BIPLANE_POSTGRESQL_18/bin /usr/lib/postgresql/18/bin"
}
