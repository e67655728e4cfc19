#!/usr/bin/env bash
# Fuzzes the API of a running node from its OpenAPI document. Fails on a 5xx status, and on any
# response that the document does not describe.
# usage: tests/campaigns/fuzz-api.sh BIPLANE [EXAMPLES]; needs `schemathesis` (PyPI): on the PATH, or in the directory $SCHEMATHESIS.
set -uo pipefail
cd "$(dirname "$0")/../.."
biplane=$1 examples=${2:-100}
st=${SCHEMATHESIS:+$SCHEMATHESIS/bin/}schemathesis
work=$(mktemp -d)
"$biplane" demo --stay --profile fast --keep "$work/demo" >"$work/demo.log" 2>&1 &
demo=$!
trap 'code=$?; kill "$demo" 2>/dev/null; wait "$demo" 2>/dev/null; if ((code)); then echo "kept: $work"; else rm -rf "$work"; fi' EXIT
for _ in $(seq 300); do
    grep -q 'Ctrl-C ends everything' "$work/demo.log" && break
    kill -0 "$demo" 2>/dev/null || break
    sleep 0.2
done
if ! grep -q 'Ctrl-C ends everything' "$work/demo.log"; then
    cat "$work/demo.log" >&2
    exit 1
fi
dir=$(sed -n 's/^export BIPLANE_DIR=//p' "$work/demo.log")
address=$(sed -n 's/^controllers = \["\([^"]*\)".*/\1/p' "$dir/client.toml")
# Skip the watch endpoints, because their responses never end. tests/it/cluster covers them.
# Allow retries, because the server may close a connection just as the next request is sent, for
# example after a 405 that left a body unread. A request that fails every time is still an error.
"$st" run docs/reference/openapi.json --url "https://$address" --tls-verify "$dir/ca.crt" \
    -H "Authorization: Bearer $(cat "$dir/token")" --exclude-path-regex '/watch$' --no-color --seed 1 \
    --max-examples "$examples" --request-retries 2 \
    --checks not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance,response_headers_conformance,unsupported_method \
    >"$work/st" 2>&1
status=$?
sed -n '/= SUMMARY =/,$p' "$work/st"
if [ "$status" -ne 0 ]; then
    cat "$work/st" >&2
    exit 1
fi
# Check that the cluster survived the fuzzing: it still has a quorum, and the node responds.
BIPLANE_DIR=$dir "$biplane" status >/dev/null
