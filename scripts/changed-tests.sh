#!/usr/bin/env bash
# Prints cargo's flags for the tests that the differences from a commit can break: changed-tests.sh COMMIT
#
# Each line is for one package. Run it in the root of a checkout.
set -euo pipefail
shopt -s nullglob

# The folder of the package that has a file, or `.`.
package_of() {
    local folder=$1
    until [[ $folder == . || -f $folder/Cargo.toml ]]; do folder=$(dirname "$folder"); done
    echo "$folder"
}

# targets PACKAGE PATH…: names the integration tests among these files and folders.
targets() {
    local path
    for path in "${@:2}"; do
        if [[ $path == *.rs || -f $path/main.rs ]]; then echo "$1 --test=$(basename "$path" .rs)"; fi
    done
}

own_tests() {
    local package
    package=$(sed -n '/^name = /{s/.*"\(.*\)"/\1/p;q;}' "$1/Cargo.toml")
    if [ -f "$1/src/lib.rs" ]; then echo "$package --lib"; else echo "$package --bins"; fi
    targets "$package" "$1"/tests/*
}

other_tests() {
    awk -v file="$1" '!/^#/ && index(file, $1) == 1 {
        for (n = 2; n <= NF; n++) { sub(/:/, " --test=", $n); print $n }
    }' scripts/tests-of.txt
}

{ git diff -z --name-only --no-renames "$1" -- && git ls-files -z --others --exclude-standard; } | while read -rd '' file; do
    IFS=/ read -r _ _ part _ <<<"$file"
    folder=$(package_of "$file")
    other_tests "$file"
    case $folder:$file in
        tests:tests/tests/support/*) targets tests tests/tests/*/ ;;
        tests:tests/tests/*/*) targets tests "tests/tests/$part" ;;
        # The tests of `sql` need DataFusion, and the frozen API has none.
        .:* | tests:* | sql:* | tests/released:*) ;;
        *) own_tests "$folder" ;;
    esac
done | sort -u | awk '
    $1 != package { printf "%s--package=%s", (NR > 1 ? "\n" : ""), $1; package = $1 }
    { printf " %s", $2 }
    END { if (NR) print "" }'
