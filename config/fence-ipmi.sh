#!/bin/sh
# A fencing device: switches a host off by its management controller (IPMI), and ends well only when that controller, asked
# afterwards, says that the power is off. In controller.toml of every controller:
#
#   [devices.ipmi]
#   program = ["/usr/local/sbin/fence-ipmi.sh", "/etc/biplane/ipmi-hosts"]
#
# Each line of that file: HOST ADDRESS USER PASSWORD-FILE. A host that stands in none is not cut off. The management network must
# not go by what the host itself carries, and the controller must not switch the host on again by itself.
set -eu
table=$1 host=${BIPLANE_HOST:?}
end=$(($(date +%s) + ${BIPLANE_DEADLINE_MS:?} / 1000 - 1))
line=$(grep -m 1 "^$host[[:space:]]" "$table") || { echo "$host stands in no line of $table"; exit 2; }
set -- $line
[ $# -eq 4 ] || { echo "$table: write HOST ADDRESS USER PASSWORD-FILE for $host"; exit 2; }
bmc() { ipmitool -I lanplus -H "$2" -U "$3" -f "$4" chassis power "$5"; }
bmc "$@" off || echo "$2 did not take it; its state says what holds"
while :; do
    state=$(bmc "$@" status 2>&1) || state="$2 does not answer: $state"
    case $state in *"Chassis Power is off"*) echo "$state, says $2"; exit 0 ;; esac
    [ "$(date +%s)" -lt "$end" ] || { echo "$state"; exit 1; }
    sleep 0.2
done
