# Shell functions for the guide to `http` mode. nginx plays both planes: the route `web` in plain HTTP, and `api` with TLS.

# certify FILE NAME: writes a certificate for the name, and its key.
certify() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$2" -CA prod/planes-ca.crt -CAkey authority.key \
        -addext "subjectAltName=DNS:$2" -addext basicConstraints=CA:FALSE -keyout "prod/$1.key" -out "prod/$1.crt"
}

expire() {
    openssl x509 -in "prod/$1.crt" -signkey "prod/$1.key" -days -1 -out expired.crt && mv expired.crt "prod/$1.crt"
}

# plane NAME ADDRESS: prints the nginx server block of a plane. While the file NAME/fails exists,
# the plane responds with 500 to everything but its health check.
plane() {
    mkdir "$1"
    echo "server { listen $2:8080; listen $2:8443 ssl; location /healthz { return 200; }
        location /seen { return 200 '\$host \$http_x_real_ip '; } location /large { root $PWD; limit_rate 1k; }
        location / { if (-f $PWD/$1/fails) { return 500 'failed '; } return 200 '$1 \$route '; } }"
}

prepare() {
    take_addresses 192.0.2.{10,20} 198.51.100.{10,20} 203.0.113.10 && create_cluster && add_route web 8080 && add_route api 8443 &&
        sed -i 's|path = "/"|path = "/healthz"|' prod/cluster.toml && sed -i '/^\[\[listen/,$ d' prod/gateway.toml &&
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -keyout authority.key -out prod/planes-ca.crt &&
        certify plane api.shop.example || return
    echo "daemon off; master_process off; pid $PWD/pid; events {} http { access_log off;
        $(printf "%s_temp_path $PWD; " client_body proxy fastcgi uwsgi scgi)
        ssl_certificate $PWD/prod/plane.crt; ssl_certificate_key $PWD/prod/plane.key; map \$scheme \$route { http web; https api; }
        $(plane east 192.0.2.20) $(plane west 198.51.100.20) }" > nginx.conf
}

start() {
    nginx -e stderr -c "$PWD/nginx.conf" &> nginx.log &
    start_controllers
    biplane gateway prod/gateway.toml 2> gateway.log &
    gateway=$!
}

# ask HOST PATH [OPTION…]: prints each answer, and its version of HTTP.
ask() {
    curl -sSN --cacert prod/planes-ca.crt --connect-to ::127.0.0.1: -w '%{http_version}\n' "https://$1.shop.example$2" "${@:3}"
}

# gets HOST PATH ANSWER [OPTION…]
gets() {
    ask "$1" "$2" "${@:4}" | tee /dev/stderr | grep -x "$3"
}

counted() {
    curl -sS http://127.0.0.1:7460/metrics | tee metrics | grep "^biplane_gateway_$1" || { grep -v bucket metrics && false; }
}

# The serial number of the certificate that clients get.
serial() {
    openssl s_client -connect 127.0.0.1:443 -servername www.shop.example < /dev/null 2> /dev/null | openssl x509 -noout -serial
}

# Sends POST requests over HTTP/1.1 and HTTP/2, on persistent connections. The gateway does not
# retry a POST, so no failure is hidden.
start_users() {
    for version in --http1.1 --http2; do
        (until [ -e stop ]; do ask www '/?[1-50]' -d order --rate 50/s "$version"; done) &>> users &
        users+=($!)
    done
}

users_moved() {
    touch stop && wait "${users[@]}" && ! grep -vE '^((east|west) web |1\.1|2)*$' users
}

prepare_public_site() {
    mount -t tmpfs logs /var/log && mkdir /var/log/biplane-gateway && truncate -s 10M large &&
        printf '[[listen]]\naddress = "127.0.0.1:81"\nroute = "web"\n' >> prod/gateway.toml
}

# start_downloads NAME: begins downloads that take hours, through the `http` and the `tcp` listener.
start_downloads() {
    (ask www /large > "$1.http" || touch "$1.http.ended") &
    (curl -sN 127.0.0.1:81/large > "$1.tcp" || touch "$1.tcp.ended") &
}

are_downloading() {
    [ -s "$1.http" ] && [ -s "$1.tcp" ] && [ ! -e "$1.http.ended" ] && [ ! -e "$1.tcp.ended" ]
}

downloads_ended() {
    [ -e "$1.http.ended" ] && [ -e "$1.tcp.ended" ]
}

# power_off ADDRESS: drops all its packets, so that no connection is reset.
power_off() {
    nft "add table inet off; add chain inet off in { type filter hook input priority 0; }; add rule inet off in ip daddr $1 drop"
}
