#!/usr/bin/env bash
# Runs tests side by side, and lists the slowest ones. The arguments select them, as for `cargo test`.
# With a last argument `--slow`, it runs the tests that .config/nextest.toml leaves out otherwise.
#
# Without cargo-nextest, which comes from conda-forge, cargo runs one test binary after another, and
# all kinds of tests.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

if ! command -v cargo-nextest >/dev/null && folder=$(scripts/conda.sh cargo-nextest=0.9.132); then
    PATH=$PATH:$folder/bin
fi
status=0
tier=()
if [ "${*: -1}" = --slow ]; then
    tier=(--ignore-default-filter --filterset 'not default()')
    set -- "${@:1:$#-1}"
fi

if ! command -v cargo-nextest >/dev/null; then
    echo "test: cargo-nextest is missing, so the tests take longer, and have no times" >&2
    exec scripts/cargo.sh test --no-fail-fast "$@"
fi

# Many tests wait for leases and timeouts, so there are more of them than processors.
export NEXTEST_TEST_THREADS=${NEXTEST_TEST_THREADS:-$(($(nproc) + 2))}
report=target/nextest/default/junit.xml
rm -f "$report"
scripts/cargo.sh 'nextest run' "$@" "${tier[@]}" || status=$?

if [ -e "$report" ]; then
    grep -o 'skipped test [^<]*' "$report" || true
    sed -nE 's/.*<testcase name="([^"]*)" classname="([^"]*)".* time="([^"]*)".*/\3 \2 \1/p' "$report" |
        sort -rn | awk 'NR <= 20 && $1 >= 1 { printf "slow test %6.1f s  %s %s\n", $1, $2, $3 }'
fi
exit "$status"
