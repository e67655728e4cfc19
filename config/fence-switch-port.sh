#!/bin/sh
# A fencing device: closes the port of a switch by RESTCONF (RFC 8040, ietf-interfaces), and ends well only when the switch, asked
# afterwards, says that it is disabled and down. In controller.toml of every controller:
#
#   [devices.port]
#   program = ["/usr/local/sbin/fence-switch-port.sh", "/etc/biplane/ports", "/etc/biplane/switch.curl"]
#
# Each line of the first file: HOST URL [URL…], one URL for every port by which the host reaches clients or storage, for example
# db-1 https://sw1/restconf/data/ietf-interfaces:interfaces/interface=Ethernet7. The second is a file for `curl --config` that only
# root may read: user = "NAME:PASSWORD" and cacert = "/PATH". The host runs on, and still thinks that it acts: open the port
# again only when its agent has been started anew.
set -eu
table=$1 curlrc=$2 host=${BIPLANE_HOST:?}
end=$(($(date +%s) + ${BIPLANE_DEADLINE_MS:?} / 1000 - 1))
line=$(grep -m 1 "^$host[[:space:]]" "$table") || { echo "$host stands in no line of $table"; exit 2; }
set -- $line
shift
[ $# -gt 0 ] || { echo "$table: write HOST URL for $host"; exit 2; }
api() { curl --silent --show-error --fail --max-time 5 --config "$curlrc" --header 'Accept: application/yang-data+json' "$@"; }
says() { api "$1" 2>&1 | tr -d '[:space:]' | grep -q "$2"; }
is_closed() { says "$1/enabled" '^{"ietf-interfaces:enabled":false}$' && says "$1/oper-status" '^{"ietf-interfaces:oper-status":"down"}$'; }
for port; do
    api --request PATCH --header 'Content-Type: application/yang-data+json' \
        --data '{"ietf-interfaces:interface":[{"enabled":false}]}' "$port" || echo "$port did not take it; its state says what holds"
done
for port; do
    until is_closed "$port"; do
        [ "$(date +%s)" -lt "$end" ] || { echo "$port is not down"; exit 1; }
        sleep 0.2
    done
    echo "down, says $port"
done
