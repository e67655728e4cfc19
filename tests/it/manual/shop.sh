# Shell functions for the tour of the guides. They run in a network namespace of the test.

# Takes the addresses of the examples, and starts a web server for each plane.
start_planes() {
    for address in 192.0.2.{10,20} 198.51.100.{10,20} 203.0.113.10; do
        ip address add "$address/32" dev lo || return
    done
    mkdir east west && touch {east,west}/healthz
    python3 -m http.server 8080 --bind 192.0.2.20 --directory east &> /dev/null &
    python3 -m http.server 8080 --bind 198.51.100.20 --directory west &> /dev/null &
}

# Replaces the example service of `biplane init`.
add_groups() {
    sed -i '/^\[services/,$ d' prod/cluster.toml && cat "$TREE/tests/it/manual/shop.toml" >> prod/cluster.toml
}

start_controllers() {
    for name in a b c; do
        biplane node "prod/$name/node.toml" 2> "$name.log" &
    done
    export BIPLANE_DIR=$PWD/prod
}

# Starts a copy of the guide's agent on the other plane.
start_west_agent() {
    sed -e 's/east/west/' -e 's/"data"/"data-west"/' -e 's/^socket.*/listen = "127.0.0.1:7470"/' agent.toml > agent-west.toml
    biplane agent agent-west.toml 2> agent-west.log &
}

# Makes the changes that the guide shows in `config diff`.
edit_configuration() {
    biplane config show | sed -e '/^pay =/ { h; s/pay/search/p; g; s/pay/blog/ }' -e 's/"pay"/"search"/' \
        -e 's/^verify_timeout.*/verify_timeout = "50s"/' -e '/^name_servers/ a ttl = 30' \
        -e '/^\[groups\]/ a blog = { services = ["blog"], home = "west" }' > edited.toml
}

# Succeeds if all controllers see the five services up on both planes.
healthy() {
    [ "$(biplane status | grep -c 'a up, b up, c up')" = 10 ]
}

# is_on GROUP PLANE
is_on() {
    biplane status | grep -E "^$1 +$2 "
}

# Prints the ID of the open approval request.
request() {
    biplane pending | awk '$2 == "open" { print $1 }'
}
