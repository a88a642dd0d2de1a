#!/usr/bin/env bash
# Compares random statements with a temporary server of PostgreSQL:
# postgres-queries.sh PATH/TO/meridian [OPTION…]; the options are those of `meridian check queries`.
set -euo pipefail

meridian=$(realpath "${1:?usage: postgres-queries.sh PATH/TO/meridian [OPTION…]}")
bin=$(pg_config --bindir 2>/dev/null) || true
[ -x "$bin/initdb" ] || bin=$("$(dirname "${BASH_SOURCE[0]}")/conda.sh" postgresql=15)/bin
folder=$(mktemp -d)
cd "$folder"

# PostgreSQL refuses to run as root.
owner=(env)
if [ "$(id -u)" -eq 0 ]; then
    chown nobody .
    owner=(runuser -u nobody --)
fi
trap '"${owner[@]}" "$bin/pg_ctl" stop --silent -D data -m immediate || true; rm -rf "$folder"' EXIT
"${owner[@]}" "$bin/initdb" -D data -U postgres --auth=trust --locale=C --lc-ctype=C.UTF-8 --encoding=UTF8 --no-sync >/dev/null
"${owner[@]}" "$bin/pg_ctl" start --silent -D data -l log -o "-F -h '' -k $folder"
"$meridian" check queries --postgres "host=$folder user=postgres" "${@:2}"
