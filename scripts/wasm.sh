#!/usr/bin/env bash
# Runs cargo for WebAssembly: wasm.sh COMMAND [ARGUMENT…]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh

TARGET=wasm32-unknown-unknown
[ -d "$(rustc --print target-libdir --target $TARGET)" ] || rustup target add $TARGET
exec cargo "$1" --locked --profile site --target $TARGET "${@:2}"
