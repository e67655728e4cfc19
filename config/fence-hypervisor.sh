#!/bin/sh
# A fencing device: stops a virtual machine by its hypervisor's API, here that of Proxmox VE, and ends well only when the API, asked
# afterwards, says that it is stopped. In controller.toml of every controller:
#
#   [devices.hypervisor]
#   program = ["/usr/local/sbin/fence-hypervisor.sh", "/etc/biplane/machines", "/etc/biplane/hypervisor.curl"]
#
# Each line of the first file: HOST URL, for example db-1 https://pve1:8006/api2/json/nodes/pve1/qemu/101. The second is a file for
# `curl --config` that only root may read: header = "Authorization: PVEAPIToken=…" and cacert = "/PATH". Nothing may start
# the machine again by itself: see that its HA state is "ignored".
set -eu
table=$1 curlrc=$2 host=${BIPLANE_HOST:?}
end=$(($(date +%s) + ${BIPLANE_DEADLINE_MS:?} / 1000 - 1))
line=$(grep -m 1 "^$host[[:space:]]" "$table") || { echo "$host stands in no line of $table"; exit 2; }
set -- $line
[ $# -eq 2 ] || { echo "$table: write HOST URL for $host"; exit 2; }
api() { curl --silent --show-error --fail --max-time 5 --config "$curlrc" "$@"; }
api --request POST "$2/status/stop" >/dev/null || echo "the API did not take it; its state says what holds"
while :; do
    state=$(api "$2/status/current" 2>&1 | tr -d '[:space:]' | grep -o '"status":"[a-z]*"') || state="no answer"
    case $state in '"status":"stopped"') echo "$host is stopped, says $2"; exit 0 ;; esac
    [ "$(date +%s)" -lt "$end" ] || { echo "$host: $state"; exit 1; }
    sleep 0.2
done
