#!/usr/bin/env bash
# Describes the directory that a failed test or campaign has left: the end of each log, and the command that replays each journal.
# usage: tests/support/evidence.sh DIRECTORY BIPLANE
set -u
[[ $# -eq 2 && -d $1 ]] || { echo "usage: tests/support/evidence.sh DIRECTORY BIPLANE" >&2 && exit 2; }
MAX_LOGS=30 LINES_OF_LOG=15

find "$1" -xdev -type f -name '*.log' ! -empty -printf '%T@ %p\n' 2>/dev/null | sort -n | tail -n $MAX_LOGS | while read -r _ log; do
    # Databases keep binary files under such names.
    grep -Iq . "$log" || continue
    echo "The last lines of $log:"
    tail -n $LINES_OF_LOG "$log" | cut -c1-300 | sed 's/^/    /'
done
echo "The files are kept in $1"
find "$1" -xdev -type d -name journal ! -path '*/log/journal' ! -empty 2>/dev/null | sort | while IFS= read -r journal; do
    printf 'To replay: %q replay %q\n' "$2" "$journal"
done
