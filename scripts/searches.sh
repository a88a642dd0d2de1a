#!/usr/bin/env bash
# Runs the random checkers with seeds that the tests do not use: searches.sh PATH/TO/meridian
#
#   SEED   the first seed (default: a random one)
#   SCALE  multiplies the numbers of seeds (default: 1)
set -euo pipefail

meridian=${1:?usage: searches.sh PATH/TO/meridian}
first=${SEED:-$((1000 * (RANDOM + 1)))}
status=0

# search COUNT COMMAND…
search() {
    local seeds=$first..$((first + $1 * ${SCALE:-1}))
    echo "searches: meridian ${*:2} --seeds $seeds"
    "$meridian" "${@:2}" --seeds "$seeds" || status=1
}

search 100 sim all
# Only a run of this length checks that every feature has met every fault.
search 3000 sim everything
search 50 check queries
search 20 check plans
search 200 check schemas
search 50 check statements
search 50 check values
search 20 check round-trips
exit "$status"
