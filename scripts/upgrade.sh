#!/usr/bin/env bash
# Upgrades three servers of the previous release under load, rolls one back on the way, and checks
# what the clients of both releases have seen: upgrade.sh PATH/TO/meridian
#
#   PREVIOUS   a binary of the previous release (default: it is built from git)
set -euo pipefail

new=$(realpath "${1:?usage: upgrade.sh PATH/TO/meridian}")
old=${PREVIOUS:+$(realpath "$PREVIOUS")}
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# The commit of release 0.1.6.
RELEASE=5b44dacc
CACHE=${MERIDIAN_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/meridian}

say() { printf 'upgrade: %s\n' "$*" >&2; }
die() { say "$*"; exit 1; }

work=$(mktemp -d)
servers=() loads=()
finish() {
    local status=$?
    [ "$status" -eq 0 ] || tail -n 15 "$work"/*.log >&2 || true
    kill -9 "${servers[@]}" "${loads[@]}" 2>/dev/null || true
    wait 2>/dev/null
    rm -rf "$work"
}
trap finish EXIT

if [ -z "$old" ]; then
    old=$CACHE/meridian-$RELEASE
    if [ ! -x "$old" ]; then
        say "building the previous release, which happens once"
        mkdir -p "$work/source" "$CACHE"
        git archive "$RELEASE" | tar -x -C "$work/source"
        (
            cd "$work/source"
            scripts/setup.sh
            # shellcheck source=scripts/env.sh
            . scripts/env.sh
            CARGO_INCREMENTAL=0 cargo build --quiet --locked --profile quick -p cli --target-dir target
        )
        cp "$work/source/target/quick/meridian" "$old.new" && mv "$old.new" "$old"
    fi
fi

read -ra ports < <(python3 -c '
import socket
print(*[s.getsockname()[1] for s in [socket.create_server(("127.0.0.1", 0)) for _ in range(3)]])')
all=$(printf '127.0.0.1:%s,' "${ports[@]}")
all=${all%,}

# until_true TEXT COMMAND…
until_true() {
    local deadline=$((SECONDS + 120))
    until "${@:2}" >>"$work/waits.log" 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || die "timed out waiting until $1"
        sleep 0.2
    done
}

# start NODE PROGRAM [FLAG…]
start() {
    "$2" server --node "$1" --data "$work/n$1" --zone "z$1" --listen "127.0.0.1:${ports[$1 - 1]}" \
        --http off "${@:3}" >>"$work/n$1.log" 2>&1 </dev/null &
    servers[$1]=$!
}

has_grown() { [ "$(wc -l <"$1")" -gt "$2" ]; }

# Waits until all servers are well, and each client has recorded more transactions.
settle() {
    until_true "the cluster is healthy" "$new" admin status --check --connect "$all"
    for history in "$work"/*.jsonl; do
        until_true "$history grows" has_grown "$history" $(($(wc -l <"$history") + 200))
    done
}

# Each release replaces the other's index, and then adds a row. The other must find all rows in the new index.
rounds=0
change_schema() {
    local writer reader=$new found
    for writer in "$old" "$new"; do
        rounds=$((rounds + 1))
        "$writer" sql --connect "$all" -e "CREATE TABLE IF NOT EXISTS rounds (id INT64, n INT64) PRIMARY KEY (id);
            DROP INDEX IF EXISTS round_$((rounds - 1));
            CREATE UNIQUE INDEX round_$rounds ON rounds (n);
            INSERT INTO rounds (id, n) VALUES ($rounds, $rounds)" >>"$work/schema.log" 2>&1 || die "a schema change has failed"
        found=$("$reader" sql --connect "$all" --format csv -e "SELECT COUNT(n) FROM rounds@{FORCE_INDEX=round_$rounds}" | tail -n 1)
        [ "$found" = "$rounds" ] || die "index round_$rounds has $found of $rounds rows"
        reader=$old
    done
}

# replace NODE PROGRAM
replace() {
    kill "${servers[$1]}"
    wait "${servers[$1]}" || die "n$1 has not stopped cleanly"
    start "$1" "$2" --join "$all"
    settle
    change_schema
    say "n$1 runs $("$2" --version | head -n 1)"
}

# load NAME PROGRAM WORKLOAD
load() {
    touch "$work/$1.jsonl"
    "$2" bench "$3" --connect "$all" --clients 4 --seconds 3000 --history "$work/$1.jsonl" \
        >"$work/$1.log" 2>&1 </dev/null &
    loads+=($!)
}

start 1 "$old" --init
start 2 "$old" --join "$all"
start 3 "$old" --join "$all"
until_true "the cluster is healthy" "$old" admin status --check --connect "$all"
"$old" admin raise-level --connect "$all" >/dev/null

load old "$old" transfer
load new "$new" append
settle
replace 1 "$new"
replace 2 "$new"
replace 1 "$old"
replace 3 "$new"
replace 1 "$new"

kill "${loads[@]}"
for pid in "${loads[@]}"; do wait "$pid" || die "a client has failed"; done
loads=()
for history in "$work"/*.jsonl; do "$new" check history "$history"; done
kill "${servers[@]}"
wait
servers=()
"$new" check replicas --data "$work/n1" --data "$work/n2" --data "$work/n3"
