# Shell functions for the cluster of the guides. They run in a network namespace of the test.

take_addresses() {
    for address; do
        ip address add "$address/32" dev lo || return
    done
}

# Takes the addresses of the examples, and starts a web server for each plane.
start_planes() {
    take_addresses 192.0.2.{10,20} 198.51.100.{10,20} 203.0.113.10 || return
    mkdir east west && touch {east,west}/healthz
    python3 -m http.server 8080 --bind 192.0.2.20 --directory east &> /dev/null &
    python3 -m http.server 8080 --bind 198.51.100.20 --directory west &> /dev/null &
}

# Replaces the example service of `biplane init`.
add_groups() {
    sed -i '/^\[services/,$ d' prod/cluster.toml && cat "$TESTS/shop.toml" >> prod/cluster.toml
}

# Creates `prod` with the group `shop` only.
create_cluster() {
    biplane init prod --controllers a=192.0.2.10,b=198.51.100.10,c=203.0.113.10 &&
        sed -i '/^\[services/,$ d' prod/cluster.toml &&
        sed '/^\[services/,$ d' "$TESTS/shop.toml" | cat - "$TESTS/web.toml" >> prod/cluster.toml
}

# add_route NAME PORT [CLUSTER-FILE]
add_route() {
    printf '%s\n' "[routes.$1]" 'group = "shop"' "upstream = { east = '192.0.2.20:$2', west = '198.51.100.20:$2' }" >> "${3-prod/cluster.toml}"
}

# start_controllers [NAME…]
start_controllers() {
    for name in ${*:-a b c}; do
        biplane controller "prod/$name/controller.toml" 2> "$name.log" &
    done
    export BIPLANE_DIR=$PWD/prod
}

# Starts a copy of the guide's agent on the other plane.
start_west_agent() {
    sed -e 's/east/west/' -e 's/"data"/"data-west"/' -e 's/^socket.*/listen = "127.0.0.1:7470"/' agent.toml > agent-west.toml
    biplane agent agent-west.toml 2> agent-west.log &
}

# Gives `db` a replication program, which prints the file `lag`.
add_replication() {
    mkdir hooks && printf '#!/bin/sh\ncat %s\n' "$PWD/lag" > hooks/lag && chmod +x hooks/lag && echo 0s > lag &&
        sed -i "1 i exec = ['$PWD/hooks']" prod/?/controller.toml &&
        sed -i "s|^db = { services = .\"db\".,|& replication = { program = ['$PWD/hooks/lag'], within = '5m' },|" prod/cluster.toml
}

# Makes the changes that the guide shows in `config diff`.
edit_configuration() {
    biplane config show | sed -e '/^pay =/ { h; s/pay/search/p; g; s/pay/blog/ }' -e 's/"pay"/"search"/' \
        -e 's/^verify_timeout.*/verify_timeout = "50s"/' -e '/^name_servers/ a ttl = 30' \
        -e '/^\[groups\]/ a blog = { services = ["blog"], home = "west" }' > edited.toml
}

# Succeeds if all controllers see this number of services up on both planes: by default, the five of shop.toml.
healthy() {
    [ "$(biplane status --all | grep -c 'a up, b up, c up')" = $((2 * ${1:-5})) ]
}

# is_on GROUP PLANE
is_on() {
    biplane status --all | grep -E "^$1 +$2 "
}

# Waits until the switchover of `db` to this plane is done.
# No gateway or DNS name leads to `db`, so its switchovers cannot be verified.
wait_for_db() {
    until biplane explain last | grep "db from .* to $1.*: not verified"; do sleep 0.2; done
}

# Prints the ID of the open approval request.
request() {
    biplane pending | awk '$2 == "open" { print $1 }'
}
