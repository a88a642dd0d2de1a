#!/usr/bin/env bash
# Checks the released libraries as programs build them, without the features that tests add:
# frozen-api.sh --check|COMMIT [CARGO-ARGUMENT…]
#
# The frozen programs must compile, and the documentation of `client` must have no warning. Then
# freeze_api.py refuses additions, or freezes them as the release COMMIT.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
scripts/setup.sh
. scripts/env.sh

# All commands select the same packages, so that cargo checks each crate once.
selection=(--locked --no-default-features -p meridian-released "${@:2}")
packages=$(cargo tree "${selection[@]}" --edges normal --prefix none |
    awk -v root="($PWD/" 'index($0, root) { print "--package=" $1 }' | sort -u)
read -rd '' -a packages <<<"$packages" || true
selection+=("${packages[@]}" --profile quick --lib)

cargo check "${selection[@]}"
# The empty pages of rustdoc-json.sh must not replace those of `make doc`.
target=${CARGO_TARGET_DIR:-$PWD/target}
CARGO_BUILD_BUILD_DIR=$target RUSTDOC=$PWD/scripts/rustdoc-json.sh \
    cargo doc "${selection[@]}" --no-deps --target-dir "$target/frozen-api"
scripts/freeze_api.py "$1" "$target/frozen-api/doc" tests/released/src/frozen
