#!/usr/bin/env bash
# Makes each goal, also after one has failed, and prints its time: steps.sh GOAL…
set -uo pipefail

failed=()
for goal in "$@"; do
    TIMEFORMAT="step $goal: %0R s; processors: %0U s user, %0S s system"
    time make --no-print-directory "$goal" || failed+=("$goal")
done
for goal in "${failed[@]}"; do
    echo "step $goal: FAILED" >&2
done
[ ${#failed[@]} -eq 0 ]
