#!/usr/bin/env bash
# Runs the code blocks of the README and of the manual's first page, in a fresh clone of the last commit.
# Run it by hand: it makes a release build and runs all tests, so no test can run it.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git clone -q "$(git -C "$(dirname "$0")" rev-parse --show-toplevel)" "$work/tree"
cd "$work/tree"
unset CARGO_TARGET_DIR
export CARGO_INSTALL_ROOT=$work/installed

# run_blocks PAGE
run_blocks() {
    local commands
    commands=$(sed -n '/^```sh$/,/^```$/ { /^```/!p }' "$1")
    bash -exc "${commands:?$1 has no commands}" < /dev/null | cat
}

run_blocks docs/index.md
"$CARGO_INSTALL_ROOT/bin/biplane" --version
run_blocks README.md
