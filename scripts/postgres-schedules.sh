#!/usr/bin/env bash
# Compares the waits and results of concurrent sessions with a temporary server of PostgreSQL:
# postgres-schedules.sh PATH/TO/meridian [OPTION…]; `--help` lists the options.
set -euo pipefail

meridian=$(realpath "${1:?usage: postgres-schedules.sh PATH/TO/meridian [OPTION…]}")
scripts=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
exec "$scripts/with-postgres.sh" python3 -B "$scripts/schedules/main.py" "$meridian" "${@:2}"
