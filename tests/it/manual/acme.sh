# Shell functions for two gateways with `acme`, on top of those in http.sh and certbot.sh. Gateway N has the address 127.0.0.N.

# The certificates last for 45 s.
start_hasty_authority() {
    echo '{ "pebble": { "listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000", "certificateValidityPeriod": 45,
        "certificate": "prod/pebble.crt", "privateKey": "prod/pebble.key", "httpPort": 80, "tlsPort": 443 } }' > pebble.json
    PEBBLE_VA_NOSLEEP=1 PEBBLE_AUTHZREUSE=0 pebble -config pebble.json &> pebble.log &
}

# Adds both gateways to the cluster file. Only the first gets the challenges.
prepare_both() {
    certify pebble acme.test &&
        sed -i '/^\[groups.shop\]/a public_name = "www.shop.example"\ngateways = { east = ["127.0.0.1"], west = ["127.0.0.2"] }' prod/cluster.toml &&
        openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out prod/acme.key || return
    for n in 1 2; do
        printf 'name = "g%s"\nadmin = "127.0.0.%s:7460"\ndata_dir = "g%s"\n' $n $n $n > prod/g$n.toml
        grep -vE '^(name|admin|data_dir) ' prod/gateway.toml >> prod/g$n.toml
        echo 'acme = { directory = "https://acme.test:14000/dir", ca = "planes-ca.crt" }' >> prod/g$n.toml
        printf '[[listen]]\naddress = "%s"\nmode = "http"\nroute = "web"\n%s\n' 127.0.0.$n:80 'redirect_to_https = true' \
            127.0.0.$n:443 'acme = ["www.shop.example"]' >> prod/g$n.toml
    done
    echo 'http2 = false' >> prod/g2.toml
    nginx -e stderr -c "$PWD/nginx.conf" &> nginx.log &
    start_controllers
}

start_gateway() {
    biplane gateway "prod/g$1.toml" 2>> "g$1.log" &
    gateways[$1]=$!
}

# serves N ANSWER
serves() {
    curl -sS --cacert root.crt --connect-to "::127.0.0.$1:" -w '%{http_version}\n' https://www.shop.example/ | tee /dev/stderr | grep -x "$2"
}

serial_at() {
    openssl s_client -connect "127.0.0.$1:443" -servername www.shop.example < /dev/null 2> /dev/null | openssl x509 -noout -serial
}

# says COMMAND TEXT
says() {
    { biplane --dir prod $1 --json || true; } | tee /dev/stderr | grep -F "$2"
}
