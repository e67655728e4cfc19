# Shell functions for the recipes, on top of those in shop.sh. They run in a network namespace of the test.

declare -A network=([east]=192.0.2 [west]=198.51.100) member

# automate [CLUSTER-FILE]
automate() {
    sed -i 's/^mode = "ask"/mode = "auto"/' "${1-prod/cluster.toml}"
}

# install_program FILE: reads the program from standard input.
install_program() {
    mkdir -p "$(dirname "$1")" && cat > "$1" && chmod +x "$1"
}

# write_metrics PLANE REPLICAS ERRORS: stands in for kube-state-metrics and for the application.
write_metrics() {
    printf '%s\n' "kube_deployment_status_replicas_available{namespace=\"shop\",deployment=\"web\"} $2" "errors $3" > metrics &&
        mv metrics "$1/metrics.txt"
}

# Each plane gets a Prometheus and a Pushgateway.
start_monitoring() {
    echo 'groups: [{ name: shop, rules: [{ alert: Errors, expr: errors > 0, labels: { failover: shop } }] }]' > rules.yml
    for plane in east west; do
        local host=${network[$plane]}.90
        take_addresses "$host" && write_metrics "$plane" 2 0 || return
        cat > "$plane.yml" <<END
global: { scrape_interval: 1s, evaluation_interval: 1s }
rule_files: [rules.yml]
scrape_configs:
  - { job_name: state, metrics_path: /metrics.txt, static_configs: [targets: ["${network[$plane]}.20:8080"]] }
  - { job_name: pushed, honor_labels: true, static_configs: [targets: ["$host:9091"]] }
END
        prometheus-pushgateway --web.listen-address "$host:9091" --persistence.file= &> /dev/null &
        prometheus --config.file "$plane.yml" --web.listen-address "$host:9090" --storage.tsdb.path "tsdb-$plane" &> "prometheus-$plane.log" &
    done
}

start_workers() {
    for plane in east west; do
        until [ -e "$plane/broken" ]; do
            curl -fsS -X POST "http://${network[$plane]}.90:9091/metrics/job/worker"
            sleep 1
        done &> /dev/null &
    done
}

# Succeeds if both planes have a heartbeat and replicas. Before that, a controller might leave east for the wrong reason.
monitoring_is_ready() {
    for plane in east west; do
        curl -fsS "http://${network[$plane]}.90:9090/api/v1/label/__name__/values" | grep 'kube_deployment.*push_time' || return
    done
}

# Each plane answers "ping" by UDP and a POST request, and answers wrongly once it is broken.
start_probed_servers() {
    for plane in east west; do
        python3 - "${network[$plane]}.20" "$plane/broken" &> /dev/null <<'END' &
import http.server, json, os, socketserver, sys, threading
_, host, broken = sys.argv
class Ping(socketserver.DatagramRequestHandler):
    def handle(self):
        self.wfile.write(b"pong" if self.rfile.read() == b"ping" and not os.path.exists(broken) else b"no")
class Quote(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        asked = self.path, json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(200 if asked == ("/quote", {"item": "probe"}) and not os.path.exists(broken) else 500)
        self.end_headers()
threading.Thread(target=socketserver.UDPServer((host, 7000), Ping).serve_forever).start()
http.server.HTTPServer((host, 8081), Quote).serve_forever()
END
    done
}

break_east() {
    touch east/broken && write_metrics east 1 1
}

# checks_are PLANE STATE: succeeds if all three controllers see the five checks of the recipes in this state.
checks_are() {
    [ "$(biplane explain shop --samples | tee /dev/stderr | grep -cE "^[abc] +web +$1 +(replicas|alerts|heartbeat|ping|quote) +$2\b")" = 15 ]
}

start_mail_server() {
    echo '127.0.0.1 localhost mail.example.com' > hosts && mount --bind hosts /etc/hosts || return
    aiosmtpd -n -l 127.0.0.1:25 -c aiosmtpd.handlers.Mailbox mailbox &> mail.log &
    mail_server=$!
}

# mailed SUBJECT TEXT
mailed() {
    local mail && mail=$(grep -l "^Subject: \[biplane\] $1" mailbox/new/*) &&
        grep '^X-RcptTo: oncall@example.com' $mail && grep "^$2" $mail && grep '^https://' $mail
}

# validates SERVER ADDRESS: succeeds if the server's answer is this address, and is signed by the key that zone.ds names.
validates() {
    awk '{ print "trust-anchors { " $1 " static-ds " $4, $5, $6 " \"" $7 "\"; };" }' zone.ds > anchor.conf &&
        delv -a anchor.conf +root=gslb.example.com "@$1" www.gslb.example.com | tee answer &&
        grep -x '; fully validated' answer && grep -E "\sA\s+$2$" answer
}

# Creates a root that all parties trust beside the cluster's own, and an intermediate that issues.
create_issuer() {
    local key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650)
    openssl req -x509 "${key[@]}" -subj /CN=root -keyout root.key -out root.crt &&
        openssl req -x509 "${key[@]}" -subj /CN=issuer -keyout issuer.key -out issuer.crt -CA root.crt -CAkey root.key &&
        tee -a prod/ca.crt prod/?/ca.crt < root.crt && mkdir trust tls && cp prod/ca.crt trust/ && ln -s ..data/tls.{crt,key} tls/
}

# issue VERSION: issues what certificate.yml asks for, and publishes it as the kubelet does.
issue() {
    mkdir "tls/$1" && python3 - > extensions <<'END' || return
import yaml
spec = yaml.safe_load(open("certificate.yml"))["spec"]
names = [f"DNS:{name}" for name in spec["dnsNames"]] + [f"IP:{address}" for address in spec["ipAddresses"]]
print("subjectAltName =", ",".join(names))
for key, usages in ("keyUsage", {"digital signature": "digitalSignature"}), ("extendedKeyUsage", {"server auth": "serverAuth", "client auth": "clientAuth"}):
    print(key, "=", ",".join(usages[usage] for usage in spec["usages"] if usage in usages))
END
    openssl genrsa -traditional -out "tls/$1/tls.key" 2048 && grep 'BEGIN RSA PRIVATE KEY' "tls/$1/tls.key" &&
        openssl req -new -key "tls/$1/tls.key" -subj "/CN=$(awk '/commonName/ { print $2 }' certificate.yml)" |
        openssl x509 -req -CA issuer.crt -CAkey issuer.key -days 90 -extfile extensions | cat - issuer.crt > "tls/$1/tls.crt" &&
        ln -s "$1" tls/..new && mv -T tls/..new tls/..data
}

# replace_keys FILE: replaces the keys for TLS by those from standard input.
replace_keys() {
    sed -i -E '/^(certificate|key|ca) =/ d' "$1" && cat >> "$1"
}

# presents VERSION
presents() {
    openssl s_client -connect 192.0.2.10:7400 -CAfile root.crt -verify_return_error | openssl x509 | diff - <(openssl x509 -in "tls/$1/tls.crt")
}

# play CHANGED [OPTION…]: succeeds if the playbook does, and reports this number of changed tasks.
play() {
    LC_ALL=C.UTF-8 ansible-playbook playbook.yml "${@:2}" | tee /dev/stderr | grep " changed=$1 "
}

is_version() {
    biplane config diff cluster.toml --json | jq -e ".version == $1"
}

# Creates `prod` with one controller.
create_single() {
    take_addresses 198.51.100.11 192.0.2.11 && echo east > east/index.html && echo west > west/index.html &&
        biplane init prod --controllers a=192.0.2.10 && sed -i 's|127.0.0.11:7490|192.0.2.20:8080|; s|127.0.0.12:7490|198.51.100.20:8080|' prod/cluster.toml &&
        sed -i 's|^path = .*|path = "/healthz"\ntimeout = "2s"|' prod/cluster.toml && export BIPLANE_DIR=$PWD/prod
}

add_two_members() {
    printf '[controllers.%s]\nid = %s\nsite = "%s"\npeer = "%s:7410"\napi = "%s:7400"\ndns = "%s:53"\n' \
        d 4 west 198.51.100.11{,,} e 5 east 192.0.2.11{,,}
}

# start_members DIR NAME…
start_members() {
    for name in "${@:2}"; do
        biplane controller "$1/$name/controller.toml" 2>> "$name.log" &
        member[$name]=$!
    done
}

# end_members SIGNAL NAME…
end_members() {
    for name in "${@:2}"; do kill "-$1" "${member[$name]}" || return; done
    for name in "${@:2}"; do wait "${member[$name]}"; unset "member[$name]"; done
}

kill_members() {
    end_members KILL "$@"
}

stop_members() {
    end_members TERM "${!member[@]}"
}

start_gateway() {
    biplane gateway prod/gateway.toml 2>> gateway.log &
    gateway=$!
}

# Gives the gateway the addresses of all controllers.
restart_gateway() {
    sed -i "s|^controllers = .*|$(grep ^controllers prod/client.toml)|" prod/gateway.toml && kill "$gateway" && wait "$gateway" && start_gateway
}

served_by() {
    curl -fsS --max-time 5 127.0.0.1:7480 | grep -x "$1"
}

# all_see_both_planes VOTES
all_see_both_planes() {
    [ "$(biplane status --all | grep -c "$1")" = 2 ]
}
