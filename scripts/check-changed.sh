#!/usr/bin/env bash
# Lints the packages that differ from a commit, and runs the tests that can fail: check-changed.sh COMMIT
#
# Cargo applies `--lib` and `--test` to all selected packages, so each package gets its own call.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

selections=$(scripts/changed-tests.sh "$1")
status=0
[ -n "$selections" ] || echo "check: no change selects a test; the gate runs all"
if ! git diff --quiet "$1" -- Cargo.toml Cargo.lock clippy.toml tests/Cargo.toml tests/tests/installs.rs; then
    make --no-print-directory clippy || status=1
fi
while read -ra flags; do
    [ ${#flags[@]} -gt 0 ] || continue
    echo "check: ${flags[*]}"
    [[ ${flags[*]} != *=repository* ]] || scripts/cargo.sh build -p client --examples
    # A package without its unit tests has not changed, and needs no lints.
    if [[ ${flags[*]} =~ --lib|--bins|--package=tests ]]; then
        scripts/cargo.sh clippy "${flags[@]}" -- -D warnings || status=1
    fi
    NEXTEST_NO_TESTS=pass scripts/test.sh "${flags[@]}" --short </dev/null || status=1
done <<<"$selections"
exit "$status"
