#!/usr/bin/env bash
# Prints cargo's flags for the tests of each package that differs from a commit: changed-tests.sh COMMIT
#
# Run it in the root of a checkout.
set -euo pipefail
shopt -s nullglob

# The folder of the package that has a file, or `.`.
package_of() {
    local folder=$1
    until [[ $folder == . || -f $folder/Cargo.toml ]]; do folder=$(dirname "$folder"); done
    echo "$folder"
}

# Names the integration tests among these files and folders.
targets() {
    local path
    for path in "$@"; do
        if [[ $path == *.rs || -f $path/main.rs ]]; then echo "--test=$(basename "$path" .rs)"; fi
    done
}

flags_of() {
    sed -n '/^name = /{s/.*"\(.*\)"/--package=\1/p;q;}' "$1/Cargo.toml"
    if [ -f "$1/src/lib.rs" ]; then echo --lib; else echo --bins; fi
    targets "$1"/tests/*
}

{ git diff --name-only --no-renames "$1" -- && git ls-files --others --exclude-standard; } | while read -r file; do
    IFS=/ read -r _ _ part _ <<<"$file"
    folder=$(package_of "$file")
    case $folder:$file in
        tests:tests/scripts/*/*) flags_of "$part" ;;
        tests:tests/tests/support/*) targets tests/tests/*/ ;;
        tests:tests/tests/*/*) targets "tests/tests/$part" ;;
        # The tests of `sql` need DataFusion, and the frozen API has none.
        .:* | tests:* | sql:* | tests/released:*) ;;
        *) flags_of "$folder" ;;
    esac
done | sort -u
