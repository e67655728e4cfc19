# shellcheck shell=bash disable=SC2154
# Builds the packages, and inspects them without installing them. $work/first has package revision
# 1, and $work/second has revision 2.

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

    step "the example programs are where their instructions say"
    local example
    for example in "$tree"/config/drivers/*.py; do
        dpkg-deb --fsys-tarfile first/*.deb |
            tar -xO ".$(grep -om 1 "/usr/[a-z/]*/${example##*/}" "$example")" | cmp - "$example"
    done

    step "both packages have the chart"
    mkdir unpacked
    dpkg-deb -x first/*.deb unpacked
    tar -x -f first/*.tar.gz -C unpacked --strip-components=1
    local chart
    for chart in unpacked/{usr/,}share/biplane/chart; do
        diff -r "$tree/config/chart" "$chart"
        exits 2 "$chart/first-start"
        cmp "$tree/config/compose.yaml" "$chart/../compose.yaml"
    done
    rm -r unpacked

    exits 2 "$build" --colour
    exits 2 "$build" --binary
    exits 2 "$build" --revision ../2
    exits 2 "$build" --maintainer nobody
    exits 1 "$build" --binary "$work/missing" --out refused
    exits 1 "$build" --binary /bin/true --out refused
    contains "$said" --version
    [ ! -e refused ] || fail "a refused build wrote files"
}

test_notices() {
    step "licenses of dependencies"
    local notices=first/image/THIRD-PARTY-NOTICES linked part
    dpkg-deb --fsys-tarfile first/*.deb | tar -xO ./usr/share/doc/biplane/THIRD-PARTY-NOTICES | cmp - "$notices"
    tar -xO -f first/*.tar.gz --wildcards '*/share/doc/biplane/THIRD-PARTY-NOTICES' | cmp - "$notices"

    linked=$(env -C "$tree" cargo tree --quiet --locked --package biplane --edges normal,no-proc-macro --prefix none |
        awk '$1 !~ /^biplane(-|$)/ { print "Crate:", $1, substr($2, 2) }' | sort -u)
    contains "$linked" 'Crate: tokio '
    equal "$(grep -vxFf "$notices" <<<"$linked" || true)" ''
    # In the notices, each crate must be followed by its license text, or by the reason why it has
    # none.
    equal "$(awk '/^=+$/ && crate { print crate } /^Crate: / { crate = $0 } /^--- |has no license file/ { crate = "" }' "$notices")" ''
    for part in '--- LICENSE-BoringSSL' '--- third_party/fiat/LICENSE' '--- c_src/mimalloc/' 'Microsoft Corporation' \
        'IANA Time Zone Database' 'The Rust standard library'; do
        grep -qF -- "$part" "$notices" || fail "the notices lack \"$part\""
    done
    ! grep -qF /registry/src/ "$notices" || fail "the notices name a directory of this machine"
}

# Runs config/package/notices in a small project whose only dependency has no license file.
test_crates_without_license_file() {
    local notices=$work/small/config/package/notices license
    install -D "$tree/config/package/notices" "$notices"
    cp "$tree/LICENSE" small/
    mkdir -p small/src bare/src
    touch {small,bare}/src/lib.rs
    printf '[package]\nname = "biplane"\nedition = "2024"\n[dependencies]\nbare.path = "../bare"\n' >small/Cargo.toml
    for license in MIT 'MIT AND Apache-2.0' 'Apache-2.0 WITH LLVM-exception' 'Apache-2.0/MIT'; do
        printf '[package]\nname = "bare"\nedition = "2024"\nlicense = "%s"\n' "$license" >bare/Cargo.toml
        quietly env -C small cargo generate-lockfile --offline
        if [ "$license" = Apache-2.0/MIT ]; then exits 0 "$notices"; else exits 1 "$notices"; fi
        contains "$said" 'has no license file'
    done
}

test_lintian() {
    step "lintian"
    # Allow an unstripped binary, because whoever builds the package decides whether to keep
    # symbols.
    quietly lintian --allow-root --fail-on error,warning \
        --suppress-tags unstripped-binary-or-object first/*.deb
}
