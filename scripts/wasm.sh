#!/usr/bin/env bash
# Runs cargo for WebAssembly: wasm.sh COMMAND [ARGUMENT…]
#
# If the toolchain lacks the target, this uses the Rust of conda-forge.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh

TARGET=wasm32-unknown-unknown
VERSION=1.96.0

if [ ! -d "$(rustc --print target-libdir --target $TARGET)" ]; then
    if ! folder=$(scripts/conda.sh "rust-std-$TARGET=$VERSION" "rust=$VERSION"); then
        echo "wasm: the target is missing; run: rustup target add $TARGET" >&2
        exit 1
    fi
    export PATH=$folder/bin:$PATH
    # That is the newest Rust of conda-forge. It lacks nothing that the laboratory uses.
    set -- "$1" --ignore-rust-version "${@:2}"
fi
exec cargo "$1" --locked --profile site --target $TARGET "${@:2}"
