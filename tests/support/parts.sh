# The parts of `tests/run`, which reads this file and defines `part`. Within a lane, they start in this order: cheap ones first, so
# that a trivial failure shows early, and then long ones, so that none is left to run alone at the end.
# shellcheck shell=bash

# Cargo's profile, and the directory of its results.
if ((level >= ALL)); then profile=ci built=$target/ci; else profile=dev built=$target/debug; fi
biplane=$built/biplane
# The OpenAPI test needs the schemas. They add less to this build than a second build for that test would cost.
cargo_options=(--profile "$profile" --locked)
((level < ALL)) || cargo_options+=(--features biplane-api/schemas)
# CI upgrades from this commit.
last_release=18fb335a
# Links to the test programs. They run without cargo, which would wait for its lock.
export BIPLANE_PROGRAMS=$logs/programs

prepare() {
    # Failed and interrupted parts have left these.
    find "$(scratch_root)" -maxdepth 1 -name 'biplane-test.????' -user "$(id -u)" -mtime +2 -exec rm -rf {} +
    # Tests that need a tool or root are `#[ignore]`d.
    test_options=(--show-output)
    if ((level == QUICK)); then
        mapfile -t -O 1 test_options < <(sed -n 's/^[a-z]/--skip=&/p' tests/support/long-tests.txt)
        # The ledger's tests do not repeat each log under rulesets 8 and 9.
        export BIPLANE_QUICK=1
    fi
    # Above `--long`, the part "scenarios" runs every file.
    ((level == LONG)) || export BIPLANE_FEWER_SCENARIOS=1
    ((level >= ALL)) || return 0
    if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null; then
        echo "tests/run: ${OPTIONS[level]} installs Debian packages, so it needs root and apt-get. Without them, run tests/run --long" >&2
        return 1
    fi
    test_options+=(--include-ignored)
    eval "$(tests/support/tools.sh --env)"
    ((level >= CAMPAIGNS)) || return 0
    # Rounds of the paused leader and of the CA's rotation.
    export BIPLANE_ROUNDS=10
    # Requests while a gateway is replaced.
    export BIPLANE_REQUESTS=10000
    # Seconds for which the servers of drivers, secondaries and pull interfaces are away.
    export BIPLANE_AWAY=30
    # The guide to a database's maintenance upgrades to this version.
    export BIPLANE_POSTGRESQL_18=$(other_version postgresql-18)
}

# other_version NAME: prints the directory of a database that only the campaigns install.
other_version() {
    echo "$BIPLANE_CACHE/$1"
}

random_rounds_of() {
    PATH=$(other_version "$1")/bin:$PATH tests/campaign databases random --engine "${1%-*}" --binary "$biplane"
}

install_tools() {
    if ((level >= CAMPAIGNS)); then tests/support/tools.sh --campaigns; else tests/support/tools.sh; fi
}

# With huge pages, the compiler takes about a tenth less time in a virtual machine.
cargo() {
    MALLOC_CONF=thp:always,metadata_thp:always command cargo "$@"
}

# build WORDS…: builds with cargo, and links each test program by its name.
build() {
    local program name
    ((level < ALL)) || tests/support/dependencies.sh restore || return 1
    mkdir -p "$BIPLANE_PROGRAMS"
    cargo "$@" "${cargo_options[@]}" --message-format json-render-diagnostics |
        sed -n 's|.*"executable":"\([^"]*/out/[^"]*\)".*|\1|p' |
        while IFS= read -r program; do
            name=${program##*/}
            ln -sf "$program" "$BIPLANE_PROGRAMS/${name%-*}" || exit 1
        done
}

# build_tests PACKAGE TARGET…: the other two packages turn on the features of the whole workspace. With fewer, cargo would build the
# dependencies again.
build_tests() {
    RUSTC_WRAPPER=$PWD/tests/support/unoptimised-tests.sh build test --no-run -p biplane -p biplane-harness -p "$@"
}

# `--all-targets` leaves out the campaigns, which have `test = false`, and overrides any `--test` beside it.
lints() {
    cargo clippy --quiet "${cargo_options[@]}" --workspace --all-targets -- -D warnings &&
        cargo clippy --quiet "${cargo_options[@]}" --workspace --test chaos --test fence --test model --test peers -- -D warnings
}

# Advisories are left out, because their database is on the internet. A crate without a licence file would stop the packages' build.
check_licences() {
    cargo fetch --locked && cargo-deny --locked check licenses bans sources && config/package/notices >/dev/null
}

# Prints the directory for the tests' files: in memory if that has room, because a sync on the compiler's disk can take seconds.
scratch_root() {
    if [[ -z ${TMPDIR-} && -w /dev/shm ]] && ! grep -qs ' /dev/shm .*noexec' /proc/mounts &&
        (($(df -Pm /dev/shm | awk 'END { print $4 }') >= 2048)); then echo /dev/shm; else echo "${TMPDIR:-/tmp}"; fi
}

# Creates a part's directory, which stays if the part fails. Servers under test run as other users.
new_scratch() {
    local scratch
    scratch=$(mktemp -d "$(scratch_root)/biplane-test.XXXX") && chmod 1777 "$scratch" && echo "$scratch"
}

# yielding COMMAND…: lets a part of the lane `compute` yield to the servers of other parts. Linux shares the cores among sessions
# first, so its own priority counts only within one.
yielding() {
    if [[ ${lanes[$part]} != compute || $level -lt $ALL ]]; then "$@"; return; fi
    setpriv --pdeathsig KILL setsid --wait sh -c '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec "$@"' - "$@"
}

# with_own_ports COMMAND…: runs it in a network namespace, if we may create one. A user namespace would change who owns files.
with_own_ports() {
    if unshare --net ip link set lo up 2>/dev/null; then yielding unshare --net sh -c 'ip link set lo up && exec "$@"' - "$@"; else yielding "$@"; fi
}

# run_tests PROGRAM THREADS [NAME…]: runs the named tests, or all. With `--failed`, only those that failed.
run_tests() {
    local only=("${@:3}")
    local failed=()
    [[ $action != failed || ! -e $logs/$part.failed ]] || mapfile -t -s 1 failed <"$logs/$part.failed"
    [ "${#failed[@]}" -eq 0 ] || only=("${failed[@]}")
    local scratch
    scratch=$(new_scratch) || return 1
    TMPDIR=$scratch with_own_ports "$BIPLANE_PROGRAMS/$1" "${test_options[@]}" "--test-threads=$2" --exact "${only[@]}" || return 1
    rm -rf "$scratch" || true
}

# crate_tests CRATE PROGRAM THREADS
crate_tests() {
    cd "src/$1" && run_tests "$2" "$3"
}

# process_tests PATTERN TAKEN: runs the tests of `tests/it` that match the first pattern, and not the second.
process_tests() {
    local tests
    mapfile -t tests < <("$BIPLANE_PROGRAMS/it" --list | sed -n 's/: test$//p' | grep -E "^($1)" | grep -vE "^($2)")
    [ "${#tests[@]}" -gt 0 ] || { echo "no test matches $1: correct tests/support/parts.sh" && return 1; }
    # These two matter enough to run wherever their tools are.
    if [[ $part =~ ^(tutorial|released-data)$ && $level -lt $ALL ]] && has_tools_of_tutorial; then
        test_options+=(--include-ignored)
    fi
    run_tests it 1 "${tests[@]}"
}

has_tools_of_tutorial() {
    type python3 curl dig xz &>/dev/null && unshare --map-root-user --net --mount ip link set lo up 2>/dev/null
}

# processes NAME LEVEL LANE PATTERN: defines a part with the tests of `tests/it` that no earlier part has taken.
taken='$'
processes() {
    part "$1" "$2" "$3" "build tools" process_tests "$4" "$taken"
    taken+="|$4"
}

simulate_seeds() {
    local seeds=(20 20 60 300)
    yielding "$biplane" simulate --seeds "1..${seeds[level]}"
}

simulate_scenarios() {
    yielding "$biplane" simulate --runs "$((level < CAMPAIGNS ? 2 : 8))" simulations/*.txt
}

# The correct kernel is checked completely. A planted fault counts as found when its counterexample is printed.
model_check() {
    yielding "$BIPLANE_PROGRAMS/model" 1800 --quick || return 1
    local mutant found
    for mutant in M41 M42 M43; do
        found=$(yielding "$BIPLANE_PROGRAMS/model" 600 --quick --mutant "$mutant") || return 1
        grep '^  VIOLATED' <<<"$found" || return 1
    done
}

# upgrade_from COMMIT ROUNDS
upgrade_from() {
    tests/campaign upgrade "$2" "$(tests/campaigns/upgrade/build-released "$1")" "$biplane"
}

# Only 0.4.0 copies files with rsync.
upgrade_files() {
    tests/campaign files upgrade --old "$(tests/campaigns/upgrade/build-released 18fb335a)" --binary "$biplane"
}

take_hosts_over() {
    tests/campaign hosts --old "$(tests/campaigns/upgrade/build-released 18fb335a)" --binary "$biplane"
}

# finds MUTANT FINDING COMMAND…: passes if a campaign fails, with this finding, when every process has the planted fault.
finds() {
    local output
    output=$(BIPLANE_MUTANT=$1 "${@:3}" 2>&1) && { echo "$output" && echo "$1 was not found" && return 1; }
    echo "$output"
    grep -qE "$2" <<<"$output" || { echo "the campaign failed, but not with: $2" && return 1; }
}

part format $QUICK free '' cargo fmt --all --check
part shared-build $QUICK free '' tests/support/dependencies.sh shared
part tools $ALL free '' install_tools
part licences $ALL free tools check_licences
part script-lints $ALL free tools tests/support/lint.sh
part script-lints-test $ALL free tools tests/support/lint-test.sh

part build $QUICK cargo '' build build --workspace --bins --test it
part build-campaigns $ALL cargo build build build --workspace --test chaos --test fence --test model --example mutants
part build-kernel $QUICK cargo build build_tests biplane-kernel --test kernel
# The simulator comes first, because its tests run longest.
crates=(sim)
for manifest in src/*/Cargo.toml; do [[ $manifest = src/sim/* ]] || crates+=("$(basename "${manifest%/*}")"); done
for crate in "${crates[@]}"; do part "build-unit-$crate" $QUICK cargo build build_tests "biplane-$crate" --lib; done
part build-unit-root $QUICK cargo build build_tests biplane --lib
part build-benchmarks $CAMPAIGNS cargo build build build --workspace --bench bench
part build-released $ALL cargo build tests/campaigns/upgrade/build-released $last_release
part lints $LONG cargo '' lints
part doctests $LONG cargo build cargo test "${cargo_options[@]}" --workspace --doc
part cache $ALL cargo "build-kernel ${crates[*]/#/build-unit-} lints" tests/support/dependencies.sh save
part rustdoc $CAMPAIGNS cargo '' env RUSTDOCFLAGS='-D warnings' cargo doc --quiet --profile "$profile" --workspace --no-deps

part seeds $QUICK compute build simulate_seeds
part kernel $QUICK compute build-kernel crate_tests kernel kernel "$(nproc)"
for crate in sim kernel; do part "unit-$crate" $QUICK compute "build-unit-$crate" crate_tests $crate "biplane_$crate" "$(nproc)"; done
part scenarios $ALL compute build simulate_scenarios
part enumerate $ALL compute build yielding "$biplane" simulate --enumerate --runs "$((level < CAMPAIGNS ? 200 : 2000))"
part model $ALL compute build-campaigns model_check
part mutants $ALL compute build-campaigns yielding "$built/examples/mutants" 50 --only M1,M3,M8,M19,M24,M27,M35,M42

processes structure $QUICK timed 'config::|exits::|reference::|runner::|tidy::|manual::(coverage|pages)::'
for crate in "${crates[@]}"; do
    [[ $crate =~ ^(kernel|sim)$ ]] || part "unit-$crate" $QUICK timed "build-unit-$crate tools" crate_tests "$crate" "biplane_$crate" 2
done
part unit-root $QUICK timed build-unit-root run_tests biplane 2
processes failover $QUICK timed 'library::|cluster::([^:]*$|leader::(new_leader_completes|failover_succeeds))'
processes tutorial $QUICK timed 'manual::tutorial::'
processes released-data $QUICK timed 'cluster::released::'
# Biplane must tell a slow plane by its response times.
processes mirror $LONG alone 'cluster::mirror::'
processes manual-databases $LONG timed 'manual::(mysql|patroni|postgresql|valkey)::'
processes manual-traffic $LONG timed 'manual::(acme|certbot|dns|followers|haproxy|http|proxies|recipes)::'
processes manual $LONG timed 'manual::'
processes drivers $LONG timed 'drivers::'
processes console $LONG timed 'console::|picture::|cluster::login::'
processes alerts $LONG timed 'alerts::'
# With `--profile fast`, every probe must be answered within 100 ms.
processes demo-fast $LONG alone 'demo::demo_fails_over_from_plane_that_returns'
processes demo $LONG timed 'demo::'
processes faults $LONG timed 'faults::'
processes agents $LONG timed 'cluster::(agents|gateway_lease)::'
processes moves $LONG timed 'cluster::(drills|fault_drills|hooks|modes|paths|shifts|wake|what_if)::'
processes lifecycle $LONG timed 'cluster::(certificates|config|identity|members|pasts|systemd)::'
processes cluster $LONG timed 'cluster::'
processes chart $LONG timed 'chart::'
processes other $LONG timed '.'

# These two judge how long users are without service, and how soon an alarm opens.
part production $ALL quiet 'build tools' tests/campaign production quick --binary "$biplane"
part partial $ALL paired 'build tools' tests/campaign production partial quarter-500/small --binary "$biplane"
part gitea $ALL quiet 'build tools' tests/campaign production gitea quick --moves 2 --binary "$biplane"
part overlap $ALL paired 'build tools' tests/campaign production overlap planned guard-killed guard-hung program-gone power-loss --binary "$biplane"
part chaos $ALL timed 'build-campaigns tools' tests/campaign chaos 2 40
part fence $ALL timed 'build-campaigns tools' tests/campaign fence 4
part files $ALL timed 'build tools' tests/campaign files scenarios --binary "$biplane"
part hosts $ALL timed 'build tools' tests/campaign hosts changes --binary "$biplane"
part files-rounds $ALL timed 'build tools' tests/campaign files rounds 4 --binary "$biplane"
part postgresql $ALL timed 'build tools' tests/campaign databases quick --engine postgresql --seed 1 --binary "$biplane"
part mysql $ALL timed 'build tools' tests/campaign databases quick --engine mysql --seed 1 --binary "$biplane"
# Four members with their agents need both cores at times.
part patroni $ALL quiet 'build tools' tests/campaign databases quick --engine patroni-pairs --seed 1 --binary "$biplane"
part all-patroni $CAMPAIGNS alone 'build tools' tests/campaign databases scenarios --one-lab --engine patroni-pairs --binary "$biplane"
part upgrade $ALL timed 'build-released tools' upgrade_from $last_release quick
part files-upgrade $ALL timed 'build-released tools' upgrade_files

# Each campaign that CI runs must fail when the kernel has a fault of the kind that it looks for.
part planted-chaos $CAMPAIGNS timed 'build-campaigns tools' finds M12 'no order fits' tests/campaign chaos 2 40
part planted-fence $CAMPAIGNS timed 'build-campaigns tools' finds M19 'writes of an old plane' tests/campaign fence 1 1
for engine in postgresql mysql; do
    part "planted-$engine" $CAMPAIGNS timed 'build tools' finds M124 'rows .*are lost' \
        tests/campaign databases scenarios planned-while-lagging --control none --engine $engine --seed 1 --binary "$biplane"
done
part planted-upgrade $CAMPAIGNS timed 'build-released tools' finds M35 'differs from the majority' upgrade_from $last_release quick

part all-mutants $CAMPAIGNS compute build-campaigns yielding "$built/examples/mutants"
part comparison $CAMPAIGNS compute build yielding "$biplane" simulate --compare --seeds 1..100
part crashes $CAMPAIGNS compute build-benchmarks tests/campaign crashes 20
part shrink $CAMPAIGNS compute build-campaigns yielding "$built/examples/mutants" --shrink "$logs"
part digests $CAMPAIGNS cargo '' tests/campaign digests

# A full round fails unless the cluster answers 500 requests a second.
part long-upgrade $CAMPAIGNS alone 'build-released tools' upgrade_from $last_release 1
part all-databases $CAMPAIGNS timed 'build tools' tests/campaign databases scenarios --engine={postgresql,mysql,patroni} --binary "$biplane"
for version in postgresql-18 mysql-8.4; do
    part "random-$version" $CAMPAIGNS timed 'build tools' random_rounds_of $version
done
part long-files $CAMPAIGNS timed 'build tools' tests/campaign files rounds 40 --seed 2 --binary "$biplane"
part long-chaos $CAMPAIGNS timed 'build-campaigns tools' tests/campaign chaos 10 60 --seed 3
part long-fence $CAMPAIGNS timed 'build-campaigns tools' tests/campaign fence 12 4
part fence-times $CAMPAIGNS timed 'build-campaigns tools' tests/campaign fence-times 1
part resolver $CAMPAIGNS timed 'build-campaigns tools' tests/campaign resolver 40
part distance $CAMPAIGNS timed 'build tools' tests/campaign distance --quick --binary "$biplane"
part api $CAMPAIGNS timed 'build tools' tests/campaigns/fuzz-api.sh "$biplane" 30
part kubernetes $CAMPAIGNS timed 'build tools' tests/campaign kubernetes "$biplane"
part package $CAMPAIGNS timed 'build tools' tests/campaign package --quick "$biplane"

# These judge response times or load, which other parts would disturb.
part fence-points $CAMPAIGNS alone 'build-campaigns tools' tests/campaign fence-points 4
part differential $CAMPAIGNS alone 'build tools' tests/campaign differential --binary "$biplane"
part users $CAMPAIGNS alone 'build tools' tests/campaign users errors slow calm --rounds 1 --seconds 120 --binary "$biplane"
part programs $CAMPAIGNS alone 'build tools' tests/campaign users programs --binary "$biplane"
part slowdowns $CAMPAIGNS alone 'build tools' tests/campaign slowdowns 2 20 --binary "$biplane"
part mediawiki $CAMPAIGNS alone 'build tools' tests/campaign production mediawiki --moves 4 --binary "$biplane"
for application in gitea gitea-sqlite wordpress; do
    part "losses-$application" $CAMPAIGNS alone 'build tools' tests/campaign production $application losses --moves 8 --binary "$biplane"
done
part losses-allowed $CAMPAIGNS alone 'build tools' tests/campaign production gitea-sqlite losses 10s --binary "$biplane"
part hosts-replaced $CAMPAIGNS alone 'build tools' tests/campaign hosts refusals replacements reboot --binary "$biplane"
part hosts-taken-over $CAMPAIGNS alone 'build-released tools' take_hosts_over
part hosts-interrupted $CAMPAIGNS alone 'build tools' tests/campaign hosts interrupted changes replacements --binary "$biplane"
part long-overlap $CAMPAIGNS alone 'build tools' tests/campaign production overlap 19 --binary "$biplane"
part flood $CAMPAIGNS alone 'build tools' tests/campaign production flood 120 --binary "$biplane"
part gitea-hooks $CAMPAIGNS alone 'build tools' tests/campaign production gitea hooks --binary "$biplane"
part standby $CAMPAIGNS alone 'build tools' tests/campaign production standby --binary "$biplane"
part on-call $CAMPAIGNS alone 'build tools' tests/campaign production on-call --binary "$biplane"
part firewalls $CAMPAIGNS alone 'build tools' tests/campaign production firewalls --binary "$biplane"
for benchmark in 'outage 1' 'decision 5' 'console 1' 'grants 5' 'comparison-cost 1' 'endurance 1 2000' 'scale 1 2000' 'load 1'; do
    # shellcheck disable=SC2086 # a name and its numbers
    part "bench-${benchmark%% *}" $CAMPAIGNS alone 'build-benchmarks tools' tests/campaign $benchmark
done
