# shellcheck shell=bash disable=SC2154
# Builds the container image, and runs each role in it. The command `podman` is the real one, or chroot-engine.

ROLES=(controller observer gateway agent)

use_chroot() {
    ln -s "$here/chroot-engine" "$engine/bin/podman"
    export ENGINE_DIR=$engine ENGINE_LOGS=$work/logs ENGINE_BASE=$base ENGINE_PREPARE=''
    # With --quick, the base is this machine's system, which already has the packages that the image
    # installs.
    [ "$quick" = no ] || ENGINE_PREPARE=$AS_A_HOST
}

# Sets up the real podman with private storage, and imports the clean Debian system under the name
# of the base image.
use_podman() {
    export CONTAINERS_CONF=$engine/containers.conf CONTAINERS_STORAGE_CONF=$engine/storage.conf
    printf '[storage]\ndriver = "overlay"\ngraphroot = "%s/storage"\nrunroot = "%s/run"\n' "$engine" "$engine" >"$CONTAINERS_STORAGE_CONF"
    # Podman's own limits may be higher than this machine allows.
    cat >"$CONTAINERS_CONF" <<END
[containers]
netns = "host"
log_driver = "k8s-file"
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
tmp_dir = "$engine/tmp"
END
    tar -c -C "$base" . | podman import --quiet - "$(sed -n 's/^ARG BASE=//p' first/image/Containerfile)" >/dev/null
}

# on_engine SCRIPT: runs the script in the directory that contains `prod`, and in the cluster's
# network namespace.
on_engine() {
    in_network env -C "$work/site" PATH="$engine/bin:$PATH" bash -ec "$1"
}

# state ROLE FIELD
state() {
    on_engine "podman inspect --format '{{.State.$2}}' biplane-$1"
}

# health ROLE
health() {
    local command
    command=$(block packages 'podman healthcheck')
    on_engine "${command/biplane-controller/biplane-$1}"
}

# run_container ROLE: runs the guide's `podman run` command, with the directories and arguments of
# this role.
run_container() {
    local command
    command=$(block packages 'podman run' | sed -n '/^podman run/,$p')
    [ "$1" = controller ] || command=$(sed "s|/srv/biplane|/srv/$1|g; s|controller|$1|g; s|--cap-add [a-z_]*||" <<<"$command")
    quietly on_engine "$command"
}

# start_role ROLE FILE…: paths are relative to $work/site.
start_role() {
    mkdir -p "/srv/$1"/{etc,data}
    (cd "$work/site" && cp "${@:2}" "/srv/$1/etc/")
    sed -i 's|^cluster =.*|cluster = "cluster.toml"|; s|^data_dir =.*|data_dir = "/var/lib/biplane"|' "/srv/$1/etc/$1.toml"
    chown -R 10001:10001 "/srv/$1"
    run_container "$1"
}

# all_roles COMMAND…: runs it for the four roles at once, each with its role as the last argument.
all_roles() {
    local role jobs=() job
    for role in "${ROLES[@]}"; do
        "$@" "$role" &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do
        wait "$job" || exit 1
    done
}

# is_confined ROLE
is_confined() {
    local process
    process=/proc/$(state "$1" Pid)
    equal "$(<"$process/comm")" biplane
    equal "$(awk '/^(Uid|Gid):/ { print $2, $3 }' "$process/status" | xargs)" '10001 10001 10001 10001'
    equal "$(awk '$5 == "/" { print substr($6, 1, 3) }' "$process/mountinfo")" ro,
    exits 1 touch "$process/root/usr/bin/other"
    contains "$said" 'Read-only file system'
    [ -s "$process/root/etc/ssl/certs/ca-certificates.crt" ] || fail "the image has no public authorities"
    cmp "$process/root/usr/share/doc/biplane/THIRD-PARTY-NOTICES" "$work/first/image/THIRD-PARTY-NOTICES"
}

# fails_while_paused ROLE
fails_while_paused() {
    local pid
    pid=$(state "$1" Pid)
    kill -STOP "$pid"
    await is_paused "$pid"
    exits 1 health "$1"
    kill -CONT "$pid"
    await health "$1"
}

# is_paused PID: succeeds if every thread of the process is stopped.
is_paused() {
    [ "$(awk '/^State:/ { print $2 }' "/proc/$1"/task/*/status | sort -u)" = T ]
}

# stops ROLE: stops and removes the container, and asserts that it exited cleanly without being
# killed.
stops() {
    quietly on_engine "podman stop --time $LIMIT biplane-$1"
    equal "$(state "$1" ExitCode)" 0
    quietly on_engine "podman rm biplane-$1"
}

remove_containers() {
    local role
    for role in "${ROLES[@]}"; do
        on_engine "podman rm --force biplane-$role" &>/dev/null || true
    done
}

# test_image chroot|podman
test_image() {
    step "image, $1: build"
    local role
    engine=$work/$1
    mkdir -p "$engine"/{bin,target}
    ln -s "$work/first" "$engine/target/package"
    "use_$1"
    quietly env -C "$engine" PATH="$engine/bin:$PATH" bash -ec "$(block packages 'podman build')"

    step "image, $1: four roles, healthy without a quorum, and serving with one"
    new_cluster
    mount -t tmpfs -o mode=755 none /srv
    quietly on_engine "$(block packages 'podman run')"
    start_role observer prod/{cluster.toml,ca.crt} prod/probe-1/observer.{toml,crt,key}
    start_role gateway prod/ca.crt prod/gateway.{toml,token}
    start_role agent ca.crt agent.{toml,token}
    all_roles await health
    start_others
    all_roles_serve
    for role in "${ROLES[@]}"; do
        is_confined "$role"
    done
    write_data written-in-a-container

    step "image, $1: unhealthy while paused"
    all_roles fails_while_paused

    step "image, $1: a new container has the data"
    all_roles stops
    stop_others
    run_container controller
    has_data written-in-a-container
    stops controller
    umount /srv
    engine=''
}
