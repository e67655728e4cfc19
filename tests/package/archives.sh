# shellcheck shell=bash disable=SC2154
# Builds the packages, and looks at them without installing them. $work/first has revision 1, and $work/second revision 2.

test_build() {
    step "build"
    local build=$tree/config/package/build options=(--out "$work/first")
    [ -z "$binary" ] || options+=(--binary "$binary")
    [ "$quick" = no ] || options+=(--fast)
    quietly env -C "$tree" bash -ec "$(block packages config/package/build) \"\$@\"" - "${options[@]}"
    program=$work/first/image/biplane

    step "the same bytes from another directory, time zone and umask"
    mkdir "$work/elsewhere"
    (umask 077 && TMPDIR=$work/elsewhere TZ=Asia/Tokyo quietly "$build" "${options[@]}" --binary "$program" --out again)
    equal "$(<again/SHA256SUMS)" "$(<first/SHA256SUMS)"
    rm -r again

    quietly "$build" --binary "${next:-$program}" --out second --revision 2 --fast
    dpkg --compare-versions "$(dpkg-deb -f first/*.deb Version)" lt "$(dpkg-deb -f second/*.deb Version)"
    contains "$(dpkg-deb -f first/*.deb Depends)" 'libc6 (>= '

    exits 2 "$build" --colour
    exits 2 "$build" --binary
    exits 2 "$build" --revision ../2
    exits 2 "$build" --maintainer nobody
    exits 1 "$build" --binary "$work/missing" --out refused
    exits 1 "$build" --binary /bin/true --out refused
    contains "$said" --version
    [ ! -e refused ] || fail "a refused build wrote files"
}

test_lintian() {
    step "lintian"
    # The builder chooses whether the program keeps its symbols.
    quietly lintian --allow-root --fail-on error,warning \
        --suppress-tags unstripped-binary-or-object first/*.deb
}
