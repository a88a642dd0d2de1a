#!/usr/bin/env bash
# Runs cargo as all daily builds do, so that none compiles a crate again: cargo.sh COMMAND [ARGUMENT…]
#
# Cargo unites the features of the selected packages, and `cli` and `tests` together have all of them.
# Add other packages with `-p`, and choose what to build with `--bin`, `--lib` or `--test`.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
scripts/setup.sh
. scripts/env.sh

read -ra command <<<"${1:?usage: cargo.sh COMMAND [ARGUMENT…]}"
profile=--profile
[ "${command[0]}" != nextest ] || profile=--cargo-profile
# The end-to-end tests run the program. Cargo builds it for `timemaster`, the test of its own package.
program=()
[[ ! " $* " =~ \ --test[\ =](cli|cluster|installs|postgres|repository|spanner|sql_cases)\  ]] || program=(--test timemaster)
exec scripts/shared-build.sh cargo "${command[@]}" "$profile" quick --locked -p cli -p tests --features cli/plants \
    --config 'build.rustc-workspace-wrapper="scripts/rustc.sh"' "${program[@]}" "${@:2}"
