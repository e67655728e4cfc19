# Shell functions for the guide to MySQL. They need database_hosts.sh, but replace its hosts: MySQL may be installed where those
# cannot see it. Here, a host is only a network and a mount namespace, and mysql-systemctl stands in for systemd.

declare -A hosts networks=([east]=192.0.2 [west]=198.51.100)

# on HOST [COMMAND]: runs the command, or else those from standard input, on a host.
on() {
    nsenter -t "${hosts[$1]}" -m -n env "PATH=/usr/local/sbin:$PATH" bash -ec "${2:-$(cat)}"
}

# sql HOST STATEMENTS
sql() {
    on "$1" 'mysql -N' <<< "$2"
}

# add_host HOST: its /etc, /run and /var/lib are in the directory HOST.
add_host() {
    local network=${networks[$1]}
    mkdir -p bin "$1"/{etc/{biplane,mysql},run,var/lib} && install "$TESTS/mysql-systemctl" bin/systemctl || return
    ln -sf "$(realpath "$(command -v mysqld)")" bin/mysqld || return
    cp -a /etc/{passwd,group,hosts,nsswitch.conf} "$1/etc" || return
    [ ! -d /etc/alternatives ] || cp -a /etc/alternatives "$1/etc" || return
    unshare --net --mount sleep infinity &
    hosts[$1]=$!
    until grep -qx sleep /proc/$!/comm; do [ -d /proc/$! ] && sleep 0.05 || return; done
    echo 1 > /proc/sys/net/ipv4/ip_forward && ip link add "$1" type veth peer eth0 netns $! || return
    ip address add "$network.1/24" dev "$1" && ip link set "$1" up || return
    on "$1" <<END
for path in /etc /run /var/lib; do mount -n --bind "$PWD/$1\$path" \$path; done
mount -n --bind "$PWD/bin" /usr/local/sbin
ip link set lo up && ip link set eth0 up
ip address add $network.50/24 dev eth0 && ip route add default via $network.1
END
}

# Sets up what the reader already has: a primary on east with the table `shop.orders`, and its replica on west.
start_servers() {
    local plane id=0
    for plane in east west; do
        printf '%s\n' '[client]' socket=/run/mysqld.sock user=root '[mysqld]' socket=/run/mysqld.sock user=root tmpdir=/run \
            datadir=/var/lib/mysql "log_error=$PWD/mysql-$plane.log" server_id=$((++id)) gtid_mode=ON enforce_gtid_consistency=ON \
            mysqlx=OFF innodb_buffer_pool_size=16M innodb_redo_log_capacity=16M innodb_doublewrite=OFF \
            innodb_use_native_aio=OFF > $plane/etc/mysql/my.cnf
    done
    # Without auto.cnf, the copy gets a UUID of its own.
    on east 'mysqld --initialize-insecure' && cp -a east/var/lib/mysql west/var/lib && rm west/var/lib/mysql/auto.cnf || return
    on east 'systemctl start mysql' &
    on west 'systemctl start mysql' && wait $! || return
    sql east "CREATE USER replica IDENTIFIED BY 'secret'; GRANT REPLICATION SLAVE ON *.* TO replica;
        CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY)" || return
    sql west "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '192.0.2.50', SOURCE_USER = 'replica', SOURCE_PASSWORD = 'secret',
        SOURCE_SSL = 1, SOURCE_AUTO_POSITION = 1; START REPLICA"
}

# Copies the tokens, the authority and the unit to the hosts, and makes west's agent.toml from east's.
copy_files() {
    local plane
    sed s/east/west/ east/etc/biplane/agent.toml > west/etc/biplane/agent.toml || return
    for plane in east west; do
        cp orders-$plane.token $plane/etc/biplane/agent.token && cp prod/ca.crt $plane/etc/biplane || return
        install -D -m 644 -t $plane/etc/systemd/system "$TREE/config/biplane-database-agent.service" || return
        ln -s "$PWD/agent-$plane.log" $plane/run/agent.log || return
    done
}

# insert HOST ID
insert() {
    sql "$1" "INSERT INTO shop.orders VALUES ($2)"
}

# has HOST IDS: succeeds if that server has exactly these rows, such as `1,2`.
has() {
    sql "$1" 'SELECT GROUP_CONCAT(id ORDER BY id) FROM shop.orders' | grep -x "$2"
}
