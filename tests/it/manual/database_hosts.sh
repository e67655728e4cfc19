# Shell functions that give a tour two database hosts, `east` and `west`. Each has its own systemd, files and network, and the
# test's own network routes between them and the controllers. They need root.

# Creates `prod` without services, and starts its controllers. The timers suit a loaded machine, and still keep a lease short.
start_empty_cluster() {
    take_addresses 192.0.2.10 198.51.100.10 203.0.113.10 &&
        biplane init prod --controllers a=192.0.2.10,b=198.51.100.10,c=203.0.113.10 &&
        sed -i '/^\[services/,$ d' prod/cluster.toml || return
    cat >> prod/cluster.toml <<'END'
[timing]
election_min = "1s"
election_max = "2s"
observer_silence = "30s"
request_timeout = "30s"
END
    start_controllers
}

declare -A booted

# boot_host HOST: boots it with the files in HOST/seed, and with the agent's unit where the package puts it.
boot_host() {
    install -D -m 644 -t "$1/seed/usr/lib/systemd/system" "$TREE/config/biplane-database-agent.service" && mkdir "$1/over" || return
    # Two systemds in one cgroup would take each other's processes for their own.
    if [ -z "$cgroup" ]; then
        mkdir cgroups && mount -t cgroup2 none cgroups || return
        cgroup=$(mktemp -d "$PWD/cgroups$(sed -n 's/^0:://p' /proc/self/cgroup)/manual-XXXXXX") || return
    fi
    mkdir "$cgroup/$1" || return
    (
        echo 0 > "$cgroup/$1/cgroup.procs" &&
            exec unshare --fork --kill-child --net --pid --mount --cgroup --uts --ipc --propagation private \
                sh "$TREE/tests/it/systemd/boot.sh" "$PWD/$1" "$(command -v biplane)"
    ) &> "boot-$1.log" &
    booted[$1]=$!
}

# Turns the hosts off, and removes their cgroups. Fails until all their processes have ended.
remove_hosts() {
    kill -9 "${booted[@]}"
    booted=()
    find "$cgroup" -depth -type d -delete
}

init_of() {
    xargs < "/proc/${booted[$1]}/task/${booted[$1]}/children"
}

# on HOST [COMMAND]: runs the command, or else those from standard input, in /root of a host. Fails until systemd runs there.
on() {
    local init && init=$(init_of "$1") && grep -qx systemd "/proc/$init/comm" &&
        nsenter -t "$init" -m -n -p -i -u -C -r -w env -i HOME=/root PATH=/usr/bin:/usr/sbin bash -ec "cd; ${2:-$(cat)}"
}

# Runs the commands from standard input on both hosts.
on_both() {
    local commands && commands=$(cat) && on east "$commands" && on west "$commands"
}

# put HOST PATH: writes standard input to a file that only root can read.
put() {
    on "$1" "umask 077; mkdir -p $(dirname "$2"); cat > $2"
}

# connect HOST ROUTER ADDRESS…
connect() {
    local host=$1 router=$2 address
    echo 1 > /proc/sys/net/ipv4/ip_forward && ip link add name "$host" type veth peer name eth0 netns "$(init_of "$host")" &&
        ip address add "$router/24" dev "$host" && ip link set "$host" up || return
    for address in "${@:3}"; do
        on "$host" "ip address add $address/24 dev eth0" || return
    done
    on "$host" "ip link set lo up; ip link set eth0 up; ip route add default via $router"
}

# sql HOST STATEMENT
sql() {
    on "$1" "cd /; runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1" <<< "$2"
}

# has_rows HOST ROWS: succeeds if the table `t` has exactly these rows, such as `1,2`.
has_rows() {
    sql "$1" "SELECT string_agg(n::text, ',' ORDER BY n) FROM t" | grep -x "$2"
}

# has_role HOST ROLE: succeeds if the host's agent reports that role.
has_role() {
    on "$1" 'curl -s 127.0.0.1:7470/metrics' | grep "^biplane_agent_database_role.*\"$2\".* 1$"
}

started_at() {
    sql "$1" 'SELECT pg_postmaster_start_time()'
}
