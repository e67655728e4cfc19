#!/usr/bin/env bash
# Runs the commands under "Install" and "Test" in the README, in a fresh clone of the last commit.
# Run it by hand: it makes a release build and runs all tests, so no test can run it.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git clone -q "$(git -C "$(dirname "$0")" rev-parse --show-toplevel)" "$work/tree"
cd "$work/tree"
unset CARGO_TARGET_DIR
export CARGO_INSTALL_ROOT=$work/installed

# run_section HEADING
run_section() {
    local commands
    commands=$(sed -n "/^## $1\$/,/^## / s/^    //p" README.md)
    bash -exc "${commands:?the README has no commands under $1}"
}

run_section Install
"$CARGO_INSTALL_ROOT/bin/biplane" --version
run_section Test
