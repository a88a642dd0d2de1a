#!/usr/bin/env bash
# Keeps the build products of the profile `quick` below a size: prune.sh MEGABYTES
#
# Cargo never deletes a file. Each change of features or dependencies leaves another copy of every
# program, 200 MB each, and of the compiler's incremental data. Above the limit, this script removes
# the products of the workspace in the current folder. Compiled dependencies stay.
set -euo pipefail

folder=${CARGO_TARGET_DIR:-target}/quick
if [ -d "$folder" ] && [ "$(du -sm "$folder" | cut -f1)" -gt "$1" ]; then
    cargo clean --workspace --profile quick
fi
