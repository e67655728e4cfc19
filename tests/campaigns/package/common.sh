# shellcheck shell=bash disable=SC2154
# Helpers for the package tests: assertions, extraction of the guides' commands, and a cluster in
# its own network namespace.

# How long to wait for a condition, in seconds. Only a failure takes that long.
LIMIT=180

step() {
    printf '%4d s  %s\n' "$SECONDS" "$*"
}

# Ends the test. `finish` prints the reason after the logs, where tests/run looks for it.
fail() {
    local frame
    echo "FAILED: $*" >"$work/failure"
    for ((frame = 1; frame < ${#FUNCNAME[@]}; frame++)); do
        echo "  at ${BASH_SOURCE[frame]##*/}:${BASH_LINENO[frame - 1]}" >>"$work/failure"
    done
    exit 1
}

# equal FOUND EXPECTED
equal() {
    [ "$1" = "$2" ] || fail "found \"$1\", expected \"$2\""
}

# contains TEXT PART
contains() {
    [[ $1 == *"$2"* ]] || fail "\"$2\" is missing in: $1"
}

# quietly COMMAND…: runs the command, and shows its output only if it fails. Stores the output in
# $said.
quietly() {
    "$@" &>"$work/said" || fail "$*: $(tail -n 40 "$work/said")"
    said=$(<"$work/said")
}

# exits CODE COMMAND…: asserts that the command exits with CODE. Stores the output in $said.
exits() {
    local code=0
    said=$("${@:2}" 2>&1) || code=$?
    [ "$code" -eq "$1" ] || fail "${*:2} ended with $code, not $1: $said"
}

# await COMMAND…: repeats it until it succeeds.
await() {
    local end=$((SECONDS + LIMIT))
    until "$@" &>"$work/awaited"; do
        [ "$SECONDS" -lt "$end" ] || fail "$* did not succeed in $LIMIT s: $(<"$work/awaited")"
        sleep 0.2
    done
}

# prints PATTERN COMMAND…
prints() {
    local output
    output=$("${@:2}" 2>&1) && grep -qE -- "$1" <<<"$output" && return
    echo "$output"
    return 1
}

# Shows the logs after a failure, and ends what would outlive the namespaces.
finish() {
    local code=$?
    trap - ERR
    set +e
    if [ "$code" -ne 0 ]; then
        [ -z "${init-}" ] || on_host 'journalctl --no-pager -n 30' >"$work/logs/journal" 2>&1
        tail -n 15 "$work"/logs/* 2>/dev/null | cut -c1-200
        cat "$work/failure" 2>/dev/null
    fi >&2
    [ -z "${init-}" ] || power_off
    [ -z "${engine-}" ] || remove_containers
    exit "$code"
}

# The code blocks of a guide, each ended by a NUL.
blocks() {
    awk '/^```/ { if (open) printf "%c", 0; open = !open; next } open' "$tree/docs/guides/$1.md"
}

# block PAGE PART: the one code block of the guide that contains PART.
block() {
    local text found=()
    while IFS= read -r -d '' text; do
        [[ $text != *"$2"* ]] || found+=("$text")
    done < <(blocks "$1")
    if [ "${#found[@]}" -ne 1 ]; then
        # The caller executes this function's output, so print a script that reports the error.
        echo "echo '$1.md has ${#found[@]} blocks with \"$2\"'; exit 1"
        return
    fi
    [ "$1" != packages ] || cksum <<<"${found[0]}" >>"$work/blocks"
    printf %s "${found[0]}"
}

every_block_was_run() {
    local text
    while IFS= read -r -d '' text; do
        grep -qxF "$(cksum <<<"$text")" "$work/blocks" || fail "no test runs this block of packages.md: $text"
    done < <(blocks packages)
}

# The servers of these tests listen in this network, which has nothing but loopback.
new_network() {
    touch "$work/net"
    unshare --net="$work/net" ip link set lo up
}

in_network() {
    nsenter --net="$work/net" "$@"
}

client() {
    in_network "$program" --dir "$work/site/prod" "$@"
}

# Writes the files of three controllers, an observer, a gateway and an agent into $work/site.
new_cluster() {
    rm -rf "$work/site" && mkdir "$work/site" && cd "$work/site" || exit 1
    quietly "$program" init template --controllers a=127.0.0.1,b=127.0.0.2,c=127.0.0.3
    cat template/cluster.toml - >cluster.toml <<'END'
[observers.probe-1]
id = 101
site = "fourth"
[services.job]
endpoints = { east = "127.0.0.1:7470", west = "127.0.0.1:7471" }
checks.port.kind = "tcp"
[groups.job]
services = ["job"]
kind = "exclusive"
home = "east"
END
    quietly "$program" init prod --cluster-file cluster.toml
    cp prod/ca.crt . && cp prod/gateway.token agent.token
    cat >agent.toml <<'END'
name = "agent-east"
plane = "east"
controllers = ["127.0.0.1:7400", "127.0.0.2:7400", "127.0.0.3:7400"]
ca = "ca.crt"
token = "agent.token"
data_dir = "data"
socket = "/var/lib/biplane/agent.sock"
listen = "127.0.0.1:7470"
[groups.job]
activate = ["/bin/true"]
fence = ["/bin/true"]
END
    cd "$work" || exit 1
}

# Controller a is the one under test. b and c are plain processes.
start_others() {
    local name
    others=()
    for name in b c; do
        nsenter --net="$work/net" "$program" controller "$work/site/prod/$name/controller.toml" &>>"$work/logs/$name" &
        others+=($!)
    done
}

stop_others() {
    kill "${others[@]}"
    # Ignore the exit status. A controller that has only just started may be killed by the signal
    # instead of exiting cleanly.
    wait "${others[@]}" || true
}

# ask_controller PATH: sends a GET to the API of controller a, and to no other.
ask_controller() {
    in_network curl -sSf --noproxy '*' --max-time 30 --cacert "$work/site/prod/ca.crt" \
        -H "Authorization: Bearer $(<"$work/site/prod/token")" "https://127.0.0.1:7400$1"
}

all_roles_serve() {
    await ask_controller /readyz
    await in_network curl -sSf --noproxy '*' --max-time 30 http://127.0.0.1:7460/readyz
    await in_network curl -sSf --noproxy '*' --max-time 30 http://127.0.0.1:7470/may-act/job
    await prints 'probe-1 up' client status --all
}

# write_data TEXT: freezes a group with TEXT as the reason, and waits until controller a has applied
# the freeze.
write_data() {
    await client freeze web --reason "$1"
    has_data "$1"
}

# has_data TEXT: waits until the status of controller `a` contains TEXT. While `b` and `c` are
# stopped, the text can only have come from the disk of `a`.
has_data() {
    await prints "$1" ask_controller '/v1/status?stale=true'
}
