#!/usr/bin/env bash
# Lints the Python, shell, JavaScript and CSS files that were added after a commit, tracked or not, and checks the types of those that we ship.
#   tests/support/lint.sh [COMMIT]   in the repository of the current directory; tests/support/tools.sh installs the tools
#
# Every tool gets its settings as options here, so that no configuration file on the machine changes the result.
set -euo pipefail
cd "$(git rev-parse --show-toplevel)"

# The files of 0.4.0 were written without these tools.
base=${1:-18fb335a}
if ! git cat-file -e "$base^{commit}" 2>/dev/null; then
    echo "lint.sh: this clone lacks the commit $base; run git fetch --unshallow" >&2
    exit 2
fi

# An old file that was renamed stays old.
added_files() {
    git diff -z --name-only --diff-filter=A --find-renames -l0 "$base" --
    git ls-files -z --others --exclude-standard
}

# language_of FILE: prints nothing for a language without a linter here.
language_of() {
    case ${1##*/} in
        *.py) echo python ;;
        *.sh | *.bash) echo shell ;;
        *.js | *.mjs | *.cjs) echo javascript ;;
        *.css) echo css ;;
        *)
            head -c 200 "$1" | sed -n -E '1 {
                s|^#!.*[/ ]python[0-9.]*( .*)?$|python|p
                s,^#!.*[/ ](ba|da)?sh( .*)?$,shell,p
                s|^#!.*[/ ]node( .*)?$|unnamed-javascript|p
            }'
            ;;
    esac
}

is_shipped() {
    [[ $1 = src/* || $1 = config/* ]]
}

# check_javascript_types FILE…: the scripts of one page share their globals, so tsc also gets the other scripts of each directory. It
# cannot leave those unchecked, so their errors are dropped from its output.
check_javascript_types() {
    local file output status=0
    for file in "$@"; do
        output=$(find "${file%/*}" -maxdepth 1 -type f -regex '.*\.[cm]?js' -exec \
            tsc --allowJs --checkJs --strict --noEmit --pretty false --target es2023 --module preserve {} + 2>&1) && continue
        # An error begins with `FILE(LINE,COLUMN): `, and goes on in indented lines. Any other line is a failure of tsc itself.
        awk -v own="$file(" '
            !/^ / { shown = index($0, own) == 1 || !/\([0-9]+,[0-9]+\): / }
            shown { print; failed = 1 }
            END { exit failed }' <<<"$output" || status=1
    done
    return "$status"
}

failed=()

# check TOOL COUNT COMMAND…: runs the command unless it has no files, because most tools would then check the whole directory.
check() {
    (($2 > 0)) || return 0
    echo "$1: $2 file(s)"
    "${@:3}" || failed+=("$1")
}

python=() shell=() web=() shipped_python=() shipped_javascript=()
mapfile -d '' files < <(added_files)
# Fails if git did.
wait $!
for file in "${files[@]}"; do
    [[ -f $file && ! -L $file ]] || continue
    case $(language_of "$file") in
        python)
            python+=("./$file")
            if is_shipped "$file"; then shipped_python+=("$file"); fi
            ;;
        shell) shell+=("./$file") ;;
        javascript)
            web+=("./$file")
            if is_shipped "$file"; then shipped_javascript+=("$file"); fi
            ;;
        css) web+=("./$file") ;;
        unnamed-javascript)
            echo "$file: biome and tsc know JavaScript only by its extension; rename it to $file.mjs"
            failed+=(names)
            ;;
    esac
done

check ruff ${#python[@]} ruff check --isolated --no-cache --quiet --target-version py311 --line-length 140 "${python[@]}"
check shellcheck ${#shell[@]} shellcheck --norc --external-sources --source-path SCRIPTDIR "${shell[@]}"
check biome ${#web[@]} biome lint --error-on-warnings --colors off "${web[@]}"
check pyright ${#shipped_python[@]} pyright --warnings --pythonversion 3.11 "${shipped_python[@]}"
check tsc ${#shipped_javascript[@]} check_javascript_types "${shipped_javascript[@]}"

if ((${#failed[@]} > 0)); then
    echo "FAILED: ${failed[*]}"
    exit 1
fi
