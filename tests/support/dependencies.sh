#!/usr/bin/env bash
# Keeps the compiled crates of the profile `ci` outside the checkout, so that a fresh clone builds only those that have changed.
#   tests/support/dependencies.sh save      copies them from the target directory into the cache
#   tests/support/dependencies.sh restore   copies them back, unless the target directory has such a build
#   tests/support/dependencies.sh copy DIR  copies those from the registry into another target directory
#   tests/support/dependencies.sh shared    fails if `cargo build` and `cargo test` would each compile their own
#
# Checkouts cannot simply share one target directory. Cargo compares only the times of files, so it would take the crates of one
# checkout for those of another.
set -euo pipefail
cd "$(dirname "$0")/../.."
target=${CARGO_TARGET_DIR:-target}
cache=${BIPLANE_CACHE:-/var/cache/biplane-tests}/dependencies

# copy FROM TO
copy() {
    mkdir -p "$2/ci"
    tar -C "$1/ci" --anchored --exclude 'build/biplane*' --format posix -c build | tar -C "$2/ci" -x
}

# Lists the directories of those builds of Biplane's own crates that are valid in any checkout. The others contain the path of this one, or
# read a file outside their crate, which cargo remembers by its absolute path.
movable_builds() {
    (cd "$target/ci" && grep -LE '^# env-dep:(CLIPPY|[^=]*=/)|/\.\./' build/biplane-*/*/out/biplane_*.d) | sed 's|/out/.*||'
}

save_own_crates() {
    local builds
    builds=$(movable_builds) || return 0
    tar -C "$target/ci" --files-from - --format posix -c -f "$cache/own.tar" <<<"$builds"
    cp -a src "$cache/src"
}

# Each unchanged source gets the time that it had in the saved checkout, so cargo decides as it would have there. The earlier time could
# hide an edit from a build with another profile, so a checkout that has one is left alone.
restore_own_crates() {
    local file
    [ -d "$cache/src" ] && ! compgen -G "$target/*/.cargo-lock" >/dev/null && ! compgen -G "target/*/.cargo-lock" >/dev/null || return 0
    find src -type f -print0 | while IFS= read -r -d '' file; do
        if cmp -s "$file" "$cache/$file"; then touch -r "$cache/$file" "$file"; else touch "$file"; fi
    done
    tar -C "$target/ci" -x -f "$cache/own.tar"
}

key() {
    { rustc -vV && cat Cargo.lock Cargo.toml; } | cksum
}

is_current() {
    [ "$(cat "$cache/key" 2>/dev/null)" = "$(key)" ]
}

# Lists each crate with its features, with these kinds of dependencies.
features() {
    cargo tree --quiet --locked --workspace --edges "$1" --prefix none --format '{p} {f}' | sed 's/ (\*)$//' | sort -u
}

# Another checkout may use the cache at the same time.
[[ ! ${1-} =~ ^(save|restore)$ ]] || { mkdir -p "${cache%/*}" && exec 8>"$cache.lock" && flock 8; }

case ${1-} in
    save)
        rm -rf "$cache"
        copy "$target" "$cache"
        save_own_crates
        key >"$cache/key"
        ;;
    restore)
        [ ! -d "$target/ci" ] && is_current || exit 0
        copy "$cache" "$target"
        restore_own_crates
        ;;
    copy) [ ! -d "$target/ci" ] || copy "$target" "$2" ;;
    shared)
        built=$(features normal,build) tested=$(features normal,build,dev)
        differing=$(comm -23 <(echo "$built") <(echo "$tested") | cut -d' ' -f1,2)
        [ -n "$differing" ] || exit 0
        echo "A dev-dependency adds features to these crates, so the tests compile them and their dependents again."
        echo "Turn the same features on in tests/harness/Cargo.toml:"
        grep -F "$differing" <<<"$tested"
        exit 1
        ;;
    *)
        echo "usage: tests/support/dependencies.sh save | restore | copy DIR | shared" >&2
        exit 2
        ;;
esac
