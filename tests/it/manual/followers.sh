# Shell functions for servers that follow the controllers by themselves. All run in the network namespace of the test.

declare -A address=([a]=192.0.2.10 [b]=198.51.100.10 [c]=203.0.113.10 [east]=192.0.2.20 [west]=198.51.100.20) pid
# The servers that this machine has. Each has a function start_NAME.
servers=()

has() {
    command -v "$1" > /dev/null
}

other() {
    [ "$1" = east ] && echo west || echo east
}

# The planes answer with their names. `db` is exclusive, and has neither a route nor a DNS name.
prepare_cluster() {
    start_planes && create_cluster && echo east > east/index.html && echo west > west/index.html &&
        sed -i 's/^election_min.*/election_min = "1500ms"/; s/^election_max.*/election_max = "2s"/' prod/cluster.toml &&
        printf '%s\n' '[services.db]' "endpoints = { east = '${address[east]}:8080', west = '${address[west]}:8080' }" \
            'checks.port = { kind = "tcp", timeout = "10s" }' '[groups.db]' 'services = ["db"]' 'kind = "exclusive"' \
            'lease = { length = "10s", stop = "1s" }' >> prod/cluster.toml
}

# Reads a TOML table for controller `a` from standard input, and appends it to each controller's
# controller.toml, with that controller's address substituted.
add_to_nodes() {
    local table && table=$(cat)
    for name in a b c; do
        echo "${table//${address[a]}:/${address[$name]}:}" >> "prod/$name/controller.toml"
    done
}

# Starts the controllers with SIGXFSZ ignored, so that a write beyond the file size limit fails as
# on a full disk. Their logs go through a pipe, so the limit does not affect them.
start_cluster() {
    for name in a b c; do
        (trap '' XFSZ && exec biplane controller "prod/$name/controller.toml") 2> >(cat > "$name.log") &
        pid[$name]=$!
    done
    export BIPLANE_DIR=$PWD/prod
}

leader() {
    biplane status --json | jq -er .leader
}

start_servers() {
    for server in "${servers[@]}"; do
        "start_$server" &>> "$server.log" &
        pid[$server]=$!
    done
}

stop_servers() {
    for server in "${servers[@]}"; do
        kill "${pid[$server]}" || return
    done
    for server in "${servers[@]}"; do
        wait "${pid[$server]}"
    done
    true
}

# metric CONTROLLER PATTERN: succeeds if a series that matches PATTERN is not 0.
metric() {
    curl -sS --cacert prod/ca.crt -H "Authorization: Bearer $(cat prod/token)" "https://${address[$1]}:7400/metrics" |
        grep "^$2" | tee /dev/stderr | grep -v ' 0$'
}

# Reads the snippet of the guide. The backend `db` has the settings that the guide gives for exclusive groups.
write_haproxy() {
    local db='weight 100 disabled on-marked-down shutdown-sessions agent-check agent-addr 127.0.0.1 agent-port 7431 agent-inter 500ms'
    printf '%s\n' global 'nbthread 1' 'maxconn 100' defaults 'mode http' 'timeout '{connect,client,server}' 30s' "$(cat)" \
        'frontend users' 'bind 127.0.0.1:81' 'default_backend web' 'listen db' 'bind 127.0.0.1:82' \
        "server east ${address[east]}:8080 $db agent-send \"db/east\\n\"" \
        "server west ${address[west]}:8080 $db agent-send \"db/west\\n\"" \
        'listen statistics' 'bind 127.0.0.1:8404' 'stats uri /' > haproxy.cfg
    haproxy -c -f haproxy.cfg && servers+=(haproxy)
}

start_haproxy() {
    exec haproxy -db -f haproxy.cfg
}

write_traefik() {
    { cat && echo 'global: { checkNewVersion: false }'; } > traefik.yml
    ! has traefik || servers+=(traefik)
}

start_traefik() {
    exec traefik --configFile=traefik.yml
}

# Reads the snippet of the guide, and adds a listener for users.
write_envoy() {
    local proxy='{ "@type": type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy, stat_prefix: web, cluster: web }'
    printf '%s\n' "$(cat)" '  listeners:' '  - address: { socket_address: { address: 127.0.0.1, port_value: 83 } }' \
        "    filter_chains: [{ filters: [{ name: proxy, typed_config: $proxy }] }]" > envoy.yaml
    ! has envoy || servers+=(envoy)
}

start_envoy() {
    exec envoy --disable-hot-restart --concurrency 1 -l warn -c envoy.yaml
}

# weights BACKEND STATES: compares the weight of each server in HAProxy, or its state if it gets no requests.
weights() {
    curl -sS 'http://127.0.0.1:8404/;csv' |
        awk -F , -v backend="$1" '$1 == backend && $2 !~ /END$/ { print $2, $18 ~ /^(DRAIN|DOWN|MAINT)/ ? "out" : $19 }' | xargs |
        tee /dev/stderr | grep -x "$2"
}

# gets PORT COUNTS: sends 20 requests through a proxy, and checks how many each plane answered.
gets() {
    curl -sS --max-time 20 -H 'Connection: close' "http://127.0.0.1:$1/?[1-20]" | sort | uniq -c | xargs | tee /dev/stderr | grep -x "$2"
}

# proxies_on PLANE
proxies_on() {
    local states='east 100 west out'
    [ "$1" = east ] || states='east out west 100'
    weights web "$states" && gets 81 "20 $1" && { ! has traefik || gets 80 "20 $1"; } && { ! has envoy || gets 83 "20 $1"; }
}

# envoy_gets STATUS VERSION: checks that every controller responds with STATUS to the discovery
# request of an Envoy that has VERSION.
envoy_gets() {
    for name in a b c; do
        curl -sS -o /dev/null -w '%{http_code}\n' -d '{"version_info":"'"$2"'","resource_names":["web"]}' \
            "http://${address[$name]}:7430/v3/discovery:endpoints" | tee /dev/stderr | grep -x "$1" || return
    done
}

# health CONTROLLER GROUP/PLANE: prints the status, and "true" if the answer is stale.
health() {
    curl -sS --max-time 60 -o /dev/null -w '%{http_code}%header{biplane-stale}\n' "http://${address[$1]}:7430/groups/$2"
}

# health_is CONTROLLER GROUP STATUSES: checks the output of `health` for east and for west.
health_is() {
    echo "$(health "$1" "$2/east") $(health "$1" "$2/west")" | tee /dev/stderr | grep -x "$3"
}

# agent CONTROLLER GROUP/PLANE
agent() {
    (exec 3<> "/dev/tcp/${address[$1]}/7431" && echo "$2" >&3 && cat <&3)
}

# Sends 50 requests a second through each proxy, until `users_moved`.
start_users() {
    local ports=(81)
    ! has traefik || ports+=(80)
    ! has envoy || ports+=(83)
    for port in "${ports[@]}"; do
        curl -sSN --rate 50/s "http://127.0.0.1:$port/?[1-100000]" &> "users-$port" &
        users+=($!)
    done
}

# Stops the users. Succeeds if a plane answered every request, and both planes answered some.
users_moved() {
    kill "${users[@]}" && wait "${users[@]}"
    for file in users-*; do
        sort -u "$file" | xargs | tee /dev/stderr | grep -x 'east west' || return
    done
}

# wake_with_requests CONTROLLER OLD-PLANE: queues requests in the sockets of a paused controller,
# resumes it, and checks that no response presents the old plane as current.
wake_with_requests() {
    local asking=()
    health "$1" "shop/$2" > woke-health &
    asking+=($!)
    agent "$1" "shop/$2" > woke-agent &
    asking+=($!)
    curl -sS "http://${address[$1]}:7430/traefik" > woke-traefik &
    asking+=($!)
    until [ "$(ss -Htn state established "( src ${address[$1]} and ( sport 7430 or sport 7431 ) )" | wc -l)" -ge 3 ]; do sleep 0.05; done
    kill -CONT "${pid[$1]}" && wait "${asking[@]}" && tail woke-* || return
    # On a loaded machine, the controller may not confirm the route with a quorum in time. Its
    # responses must then be marked as stale.
    grep -xE '503|...true' woke-health && grep -E '^(up drain|#this controller)' woke-agent &&
        grep -E "\"name\":\"web_$(other "$2")\"|no quorum" woke-traefik
}
