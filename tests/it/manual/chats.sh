# Shell functions for the guide to chats, on top of those in shop.sh. The vendors' names lead to a mock in the test's namespace.

key=key-of-the-chat secret=SECret-of-the-chat groups=30
hosts=(default0a1b.2c.environment.api.powerplatform.com oapi.dingtalk.com qyapi.weixin.qq.com open.feishu.cn open.larksuite.com relay.example)

start_chats() {
    local names && names=$(printf 'DNS:%s,' "${hosts[@]}")
    echo "127.0.0.1 localhost ${hosts[*]}" > hosts && mount --bind hosts /etc/hosts &&
        openssl req -x509 -newkey ed25519 -nodes -subj /CN=chats -keyout chats.key -out chats.crt \
            -addext basicConstraints=critical,CA:FALSE -addext "subjectAltName=${names%,}" || return
    export SSL_CERT_FILE=$PWD/chats.crt
    python3 "$TREE/tests/it/alerts/chats.py" 443 chats.crt chats.key &> chats.log &
}

# Their checks are equal, so they share one probe.
add_many_groups() {
    for number in $(seq "$groups"); do
        printf '%s\n' "[services.s$number]" 'endpoints = { east = "192.0.2.20:8080", west = "198.51.100.20:8080" }' \
            'checks.page = { kind = "http", path = "/healthz", timeout = "10s" }' "[groups.team-$number-app]" "services = ['s$number']"
    done >> prod/cluster.toml
}

# Reads the tables for controller.toml from standard input, and writes the files that they name.
add_to_nodes() {
    tee -a prod/?/controller.toml || return
    for node in prod/?; do
        echo "$key" | tee "$node"/{teams,dingtalk,wecom,feishu}.token && echo "$secret" | tee "$node"/{dingtalk,feishu}.secret || return
    done
}

# test_new_receiver NAME: reads its table from standard input, and tests it with a copy of the files of `a`.
test_new_receiver() {
    cat prod/cluster.toml - > "prod/$1.toml" && sed "s|cluster.toml|$1.toml|" prod/a/controller.toml > "prod/a/$1.toml" &&
        printf '%s\n' "[notify.$1]" 'token = "feishu.token"' 'secret = "feishu.secret"' >> "prod/a/$1.toml" &&
        biplane notify test "$1" --controller "prod/a/$1.toml"
}

each_chat_names_each_group() {
    for chat in teams dingtalk wecom feishu; do
        [ "$(grep ' Alarm: .*unhealthy.* https://' "$chat.chat" | grep -o 'team-[0-9]*-app' | sort -u | wc -l)" = "$groups" ] ||
            { echo "$chat has:" && cat "$chat.chat" && return 1; }
    done
}
