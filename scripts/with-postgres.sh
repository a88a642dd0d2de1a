#!/usr/bin/env bash
# Runs a command beside a temporary server of PostgreSQL 15: with-postgres.sh COMMAND [ARGUMENT…]
#
# The command runs in a temporary folder. It finds the server's socket in $PGHOST, and its programs in $PGBIN.
set -euo pipefail

PGBIN=$(pg_config --bindir 2>/dev/null) || true
[[ -x $PGBIN/initdb && $("$PGBIN/initdb" --version) == *") 15."* ]] ||
    PGBIN=$("$(dirname "${BASH_SOURCE[0]}")/conda.sh" postgresql=15)/bin
PGHOST=$(mktemp -d)
export PGBIN PGHOST PGPORT=5432
cd "$PGHOST"

# PostgreSQL refuses to run as root.
owner=(env)
if [ "$(id -u)" -eq 0 ]; then
    chown nobody .
    owner=(runuser -u nobody --)
fi
trap '"${owner[@]}" "$PGBIN/pg_ctl" stop --silent -D data -m immediate || true; rm -rf "$PGHOST"' EXIT
"${owner[@]}" "$PGBIN/initdb" -D data -U postgres --auth=trust --locale=C --lc-ctype=C.UTF-8 --encoding=UTF8 --no-sync >/dev/null
"${owner[@]}" "$PGBIN/pg_ctl" start --silent -D data -l log -o "-F -h '' -k $PGHOST"
"$@"
