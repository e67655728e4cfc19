#!/usr/bin/env bash
# Tests lint.sh in a repository of its own: each tool must reject a bad new file, and leave old files alone.
set -euo pipefail
lint=$(realpath "$(dirname "$0")/lint.sh")
repository=$(mktemp -d)
trap 'rm -rf "$repository"' EXIT
cd "$repository"
export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_SYSTEM=/dev/null

# Only the tool in its name objects to each of these.
BAD_FOR_RUFF='import os'
BAD_FOR_SHELLCHECK=$'#!/bin/sh\nrm $1'
BAD_FOR_BIOME='debugger;'
BAD_FOR_PYRIGHT='count: int = "one"'
BAD_FOR_TSC='export const count = Math.abs("one");'

commit() {
    git add --all
    git -c user.name=test -c user.email=test@example.com commit --quiet --message "$1"
}

# write FILE LINE…
write() {
    mkdir -p "$(dirname "$1")"
    printf '%s\n' "${@:2}" >"$1"
}

status=0

# expect CASE TOOLS: exactly these tools must fail. Afterwards, only the old files are left.
expect() {
    local output code=0 wanted=0
    [ -z "$2" ] || wanted=1
    output=$("$lint" old 2>&1) || code=$?
    if [[ $code = "$wanted" && $(sed -n 's/^FAILED: //p' <<<"$output") = "$2" ]]; then
        echo "ok: $1"
    else
        printf '%s\n' "WRONG: $1: expected ${2:-no tool} to fail, but got exit code $code and:" "$output"
        status=1
    fi
    git reset --quiet --hard old
    git clean --quiet -d --force
}

git init --quiet
write src/old.py "$BAD_FOR_RUFF" "$BAD_FOR_PYRIGHT"
write src/old.sh "$BAD_FOR_SHELLCHECK"
write src/old.js "$BAD_FOR_BIOME" "$BAD_FOR_TSC"
write src/globals.js 'var shared = 1;'
commit old
git tag old

expect "old files are left alone" ''

echo 'pass' >>src/old.py
git mv src/old.sh src/moved.sh
expect "an edited or renamed file stays old" ''

write src/new.py 'from old import count' '' 'print(count)'
write config/tool '#!/usr/bin/python3' 'print(1)'
chmod +x config/tool
write src/new.sh '#!/bin/sh' '. src/old.sh'
write src/new.js 'import { count } from "./old.js";' 'export const more = count + shared;'
expect "good new files may use bad old ones" ''

write tests/new.py "$BAD_FOR_RUFF"
commit new
expect "ruff rejects a committed file" ruff

write 'tests/a script' '#!/usr/bin/env python3' "$BAD_FOR_RUFF"
chmod +x 'tests/a script'
expect "ruff rejects an untracked script without an extension" ruff

write tests/new.sh '#!/bin/sh' 'cd /nowhere'
expect "shellcheck rejects a file" shellcheck

write config/hook "$BAD_FOR_SHELLCHECK"
expect "shellcheck rejects a script without an extension" shellcheck

write tests/new.mjs "$BAD_FOR_BIOME"
expect "biome rejects a file" biome

write tests/script '#!/usr/bin/env node'
expect "JavaScript without an extension is refused" names

write config/new.py "$BAD_FOR_PYRIGHT"
expect "pyright rejects a shipped file" pyright

write config/hook '#!/usr/bin/python3' "$BAD_FOR_PYRIGHT"
chmod +x config/hook
expect "pyright rejects a shipped script without an extension" pyright

write src/page/new.js "$BAD_FOR_TSC"
expect "tsc rejects a shipped file" tsc

write tests/new.py "$BAD_FOR_PYRIGHT"
write tests/new.js "$BAD_FOR_TSC"
expect "the types of tests are not checked" ''

exit "$status"
