#!/usr/bin/env bash
# Keeps a folder of build products below a size: prune.sh target/quick MEGABYTES
#
# Cargo never deletes a file. Each change of features or dependencies leaves another copy of every
# program, 200 MB each, and of the compiler's incremental data. This script removes the oldest
# copies. Cargo builds them again if it needs them. Compiled dependencies stay, because they take
# longest to build.
set -euo pipefail

folder=$1 limit_kb=$(($2 * 1024))
[ -d "$folder" ] || exit 0
cd "$folder"
size_kb() { du -sk "$1" | cut -f1; }
used_kb=$(size_kb .)

shopt -s nullglob
products=(incremental/* deps/libmeridian_*.rlib)
for file in deps/* examples/*; do
    [[ ${file##*/} == *.* ]] || products+=("$file")
done
[ ${#products[@]} -gt 0 ] || exit 0

ls -dtr "${products[@]}" | while read -r product; do
    [ "$used_kb" -gt "$limit_kb" ] || continue
    used_kb=$((used_kb - $(size_kb "$product")))
    rm -rf "$product"
done
