#!/usr/bin/env bash
# A RUSTC_WRAPPER that compiles unit tests without optimisation. They still link the optimised crates that they depend on. A setting of
# cargo would apply to those too, and so compile them again.
[[ " $* " != *" --test "* ]] || set -- "$@" -C opt-level=0
exec "$@"
