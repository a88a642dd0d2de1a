#!/usr/bin/env bash
# Lints the packages that differ from a commit, and runs the tests that can fail: check-changed.sh COMMIT
#
# Cargo applies `--lib` and `--test` to all selected packages, so each package gets its own call.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

selections=$(scripts/changed-tests.sh "$1")
status=0
while read -ra flags; do
    [ ${#flags[@]} -gt 0 ] || continue
    echo "check: ${flags[*]}"
    # The end-to-end tests run the program and the examples.
    [ "${flags[0]}" != --package=tests ] || scripts/cargo.sh build -p client --bin meridian --examples
    # A package that has not changed is here only for its tests.
    if [[ ${flags[*]} =~ --lib|--bins|--package=tests ]]; then
        scripts/cargo.sh clippy "${flags[@]}" -- -D warnings || status=1
    fi
    NEXTEST_NO_TESTS=pass scripts/test.sh "${flags[@]}" </dev/null || status=1
done <<<"$selections"
exit "$status"
