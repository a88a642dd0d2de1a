#!/usr/bin/env bash
# Makes each goal, also after one has failed, and prints its time: steps.sh [--record FILE] GOAL…
#
# With --record, the file lists the goals that have passed, each with its commit. They are not made again.
set -uo pipefail

record=/dev/null
if [ "${1:-}" = --record ]; then
    record=$2
    shift 2
    mkdir -p "$(dirname "$record")" && touch "$record" || exit
fi

failed=()
for goal in "$@"; do
    if passed=$(grep -m1 "^$goal " "$record"); then
        echo "step $goal: passed before, at ${passed#* }" >&2
        continue
    fi
    commit=$(git describe --always --dirty 2>/dev/null) || commit="an unknown commit"
    TIMEFORMAT="step $goal: %0R s; processors: %0U s user, %0S s system"
    if time make --no-print-directory "$goal"; then
        echo "$goal $commit" >>"$record"
    else
        failed+=("$goal")
    fi
done
for goal in "${failed[@]}"; do
    echo "step $goal: FAILED" >&2
done
[ ${#failed[@]} -eq 0 ]
