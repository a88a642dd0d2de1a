#!/usr/bin/env bash
# Cargo calls the compiler through this script for the crates of the workspace.
#
# The unit tests of a library compile it a second time. Optimising that copy takes longer than the
# tests run, and a profile cannot tell it from the library. Only the crates with models gain from it.
if [[ " $* " == *"/src/lib.rs "*" --test "* && $CARGO_PKG_NAME != @(truetime|txn) ]]; then
    exec "$@" -C opt-level=0
fi
exec "$@"
