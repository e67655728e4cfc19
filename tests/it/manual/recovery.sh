# Shell functions for the guides to recovery and upgrades. They run in a network namespace of the test.

declare -A pids

# start NAME ARGUMENT…
start() {
    biplane "${@:2}" 2>> "$1.log" &
    pids[$1]=$!
}

# start_nodes DIR NAME…
start_nodes() {
    for name in "${@:2}"; do start "$name" node "$1/$name/controller.toml"; done
}

# stop SIGNAL NAME…
stop() {
    for name in "${@:2}"; do kill "-$1" "${pids[$name]}" && { wait "${pids[$name]}" || true; } || return; done
}

# Creates `prod`: the group `web` behind a gateway, the exclusive group `db` with an agent on each plane, and an observer.
create_cluster() {
    biplane init template && sed 's/^mode = "auto"/mode = "ask"/' template/cluster.toml > given.toml || return
    cat >> given.toml <<'END'
[observers.probe]
id = 9
site = "fourth"
[services.db]
endpoints = { east = "127.0.0.11:7490", west = "127.0.0.12:7490" }
checks.port = { kind = "tcp" }
[groups.db]
services = ["db"]
kind = "exclusive"
mode = "ask"
lease = { length = "4100ms" }
END
    biplane init prod --cluster-file given.toml && export BIPLANE_DIR=$PWD/prod || return
    # The port 7409 is for an old controller that returns. Gateway and agents try it first.
    sed -i 's/^controllers = ./&"127.0.0.1:7409", /' prod/gateway.toml
    for plane in east:11 west:12; do
        mkdir "${plane%:*}" && echo "${plane%:*}" > "${plane%:*}/index.html"
        python3 -m http.server 7490 --bind "127.0.0.${plane#*:}" --directory "${plane%:*}" &> /dev/null &
        write_agent "${plane%:*}"
    done
}

write_agent() {
    grep -E '^(controllers|ca|token) ' prod/gateway.toml | cat - /dev/fd/3 > "prod/agent-$1.toml" 3<<END
name = "db-$1"
plane = "$1"
data_dir = "db-$1"
socket = "db-$1.sock"
kill_hooks_by = "process-group"
[groups.db]
activate = ["/bin/sh", "-c", "touch $PWD/runs-$1; echo $1 >> $PWD/started"]
fence = ["/bin/rm", "-f", "$PWD/runs-$1"]
END
}

# Asks the gateway until the file `enough` exists, and notes each answer.
use_gateway() {
    until [ -e enough ]; do
        curl -sS --max-time 20 127.0.0.1:7480 >> answers 2>&1
        sleep 0.2
    done
}

# Starts `b` and `c` from their old disks beside the new cluster, on other ports. They form a
# majority of the old cluster, and grant leases. They look for `a` on another port too, so they do
# not learn of the restore.
start_old_controllers() {
    sed -i -E 's/(:74[012])1"/\17"/; s/(:74[012])2"/\18"/; s/(:74[012])3"/\19"/' lost/cluster.toml
    for name in b c; do start "old-$name" node "lost/$name/controller.toml"; done
}

# Starts `c` from its old disk, with the address of the new `a`. Succeeds if `c` exits with the code
# of a replaced controller.
old_c_is_stopped() {
    local code=0
    sed -i -E 's/(:74[012])7"/\11"/' lost/cluster.toml
    timeout 50 biplane controller lost/c/controller.toml 2>> old-c.log || code=$?
    [ "$code" = 78 ]
}

# Restarts the old `c` until the file `off` exists. This simulates a version of Biplane that keeps
# reconnecting after it was replaced.
keep_returning() {
    until [ -e off ]; do
        rm -f lost/c/data/replaced
        old_c_is_stopped || true
        sleep 1
    done
}

old_status() {
    curl -f --cacert prod/ca.crt --oauth2-bearer "$(cat prod/token)" https://127.0.0.1:7409/v1/status
}

# ignores_old NAME ARGUMENT…: succeeds if a gateway or an agent has logged that it ignores an old
# controller. Otherwise restarts the process, and fails.
ignores_old() {
    grep 'from before a restore' "$1.log" && return
    stop TERM "$1" && start "$@" && sleep 1 && false
}

# The ID of the open alarm of a kind.
alarm() {
    biplane alarms | awk -v kind="$1" '$2 == kind { print $1 }' | grep .
}

# Creates `prod` with the data directories of a released version.
unpack_released() {
    tar -xJf "$TREE/tests/data/released/18fb335a/fresh.tar.xz" && biplane init prod --cluster-file cluster.toml || return
    for name in a b c; do rm -r "prod/$name/data" && mv "$name/data" "prod/$name/data" || return; done
    export BIPLANE_DIR=$PWD/prod
}
