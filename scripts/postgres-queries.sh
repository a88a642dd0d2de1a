#!/usr/bin/env bash
# Compares random statements with a temporary server of PostgreSQL:
# postgres-queries.sh PATH/TO/meridian [OPTION…]; the options are those of `meridian check queries`.
set -euo pipefail

meridian=$(realpath "${1:?usage: postgres-queries.sh PATH/TO/meridian [OPTION…]}")
# shellcheck disable=SC2016 # the inner shell expands them
exec "$(dirname "${BASH_SOURCE[0]}")/with-postgres.sh" \
    bash -c 'exec "$0" check queries --postgres "host=$PGHOST user=postgres" "$@"' "$meridian" "${@:2}"
