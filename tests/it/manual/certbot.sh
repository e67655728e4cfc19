# Shell functions for the guide to certbot, on top of those in http.sh. They need root.

# Lets the guide write to the system's directories, within the test's mount namespace only.
private_host() {
    cp -a /etc etc && rm -rf etc/{biplane,letsencrypt} && mount --bind etc /etc &&
        mount -t tmpfs -o mode=755 lib /var/lib && mount -t tmpfs log /var/log &&
        echo '127.0.0.1 localhost acme.test www.shop.example' > /etc/hosts
}

# Starts Pebble, and makes it certbot's default authority. It validates the challenge for each order, also for a renewal.
start_authority() {
    certify pebble acme.test && mkdir /etc/letsencrypt || return
    echo 'server = https://acme.test:14000/dir' > /etc/letsencrypt/cli.ini
    export REQUESTS_CA_BUNDLE=$PWD/prod/planes-ca.crt
    echo '{ "pebble": { "listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000",
        "certificate": "prod/pebble.crt", "privateKey": "prod/pebble.key", "httpPort": 80, "tlsPort": 443 } }' > pebble.json
    PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 PEBBLE_AUTHZREUSE=0 pebble -config pebble.json &> pebble.log &
}

# Makes `ask` trust Pebble's root, but not its intermediate: the gateway must send that.
fetch_root() {
    curl -fsS --cacert prod/planes-ca.crt -o root.crt https://acme.test:15000/roots/0 && cat root.crt >> prod/planes-ca.crt
}

# The owners and modes are those of the guide to deployment. The program is mounted, because the user may not reach the build.
install_gateway() {
    { id biplane || useradd --system --user-group --no-create-home biplane; } &&
        install -d -m 750 -g biplane /etc/biplane && install -m 640 -g biplane prod/{ca.crt,gateway.token} /etc/biplane/ &&
        install -d -m 700 -o biplane /var/lib/biplane-gateway &&
        sed 's|^data_dir =.*|data_dir = "/var/lib/biplane-gateway"|' prod/gateway.toml > /etc/biplane/gateway.toml &&
        printf '%s\n' '[[listen]]' 'address = "127.0.0.1:7480"' 'route = "web"' >> /etc/biplane/gateway.toml &&
        touch /var/lib/program && mount --bind "$(command -v biplane)" /var/lib/program
}

# The gateway gets the user and the capability that its unit gives it.
start_as_installed() {
    nginx -e stderr -c "$PWD/nginx.conf" &> nginx.log &
    start_controllers
    setpriv --reuid biplane --regid biplane --clear-groups --inh-caps +net_bind_service --ambient-caps +net_bind_service \
        /var/lib/program gateway /etc/biplane/gateway.toml 2> gateway.log &
}

redirects() {
    curl -sS -o /dev/null -w '%{http_code} %{redirect_url}' http://www.shop.example/cart | grep -x '301 https://www.shop.example/cart'
}

# serves_issue N: succeeds if clients get the Nth certificate that certbot has obtained.
serves_issue() {
    local issued && issued=$(openssl x509 -noout -serial -in "/etc/letsencrypt/archive/shop/cert$1.pem") && [ "$(serial)" = "$issued" ]
}

mark_users() {
    answered=$(grep -c east users)
}

# More answers than one connection of each user carries, so that some came after a new handshake.
users_got_more() {
    [ "$(grep -c east users)" -gt $((answered + 150)) ]
}
