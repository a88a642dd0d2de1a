#!/usr/bin/env bash
# Checks what cargo would compile. Each rule is also tried on a selection that must break it.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export LC_ALL=C
status=0

# Lists the packages of a selection, each with its features.
packages() {
    cargo tree --locked --prefix none --format '{p} [{f}]' "$@" | sed 's/ (\*)$//; /^$/d' | sort -u
}

# rule TEXT GOOD BAD GREP-ARGUMENT…: grep must find no line in the list GOOD, and some line in BAD.
rule() {
    if grep "${@:4}" <<<"$2"; then
        echo "features: the lines above break a rule: $1" >&2
        status=1
    elif ! grep -q "${@:4}" <<<"$3"; then
        echo "features: a rule cannot fail: $1" >&2
        status=1
    fi
}

tests=$(packages --workspace --features cli/plants)
# `cargo tree` confuses the dependencies of build scripts with the others, so they are left out here.
demo=$(packages -e normal -p cli -p tests --features cli/plants)
published=$(packages -e no-dev -p cli)
embedded=$(packages -e no-dev -p client --all-features)
connected=$(packages -e no-dev -p client --no-default-features)
default=$(packages)
with_scan=$(packages -p sql --features datafusion)

rule "the demo has the features of the tests; name each new test dependency in tests/Cargo.toml" \
    "$demo" "$published" -vxF -e "$tests"
rule "a published binary has no planted faults" "$published" "$demo" -E '[[,]plants[],]'
# `parquet` needs arrow-bit-utils.
rule "only sql::scan needs DataFusion" "$tests"$'\n'"$default"$'\n'"$embedded" "$with_scan" \
    -P '^(datafusion|arrow(?!-bit-utils))'
rule "programs compile no fuzzer and no laboratory" "$embedded" "$demo" -E '^(fuzz|lab) '
for name in rocksdb librocksdb-sys bindgen; do
    rule "only an embedded universe needs $name" "$connected" "$embedded" "^$name "
done
exit "$status"
