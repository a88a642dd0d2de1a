#!/usr/bin/env bash
# Runs PostgreSQL's drivers and pgbench against Meridian. Those whose tools are missing are skipped.
# Usage: postgres-clients.sh PATH/TO/meridian [SUITE…]
# The suites are psycopg, psycopg2, asyncpg, pandas, node, jdbc, pgx, pgbench, django and pgvector.
set -euo pipefail

# tests/clients/postgres/go.mod has the version of pgx.
PYTHON=("psycopg[binary]==3.3.11" psycopg-pool==3.3.4 psycopg2-binary==2.9.13 asyncpg==0.32.0
    sqlalchemy==2.1.11 pandas==3.1.2 pgvector==0.5.1)
NODE=pg@8.23.1
JDBC=42.7.15
DJANGO=6.1.4

MERIDIAN=$(realpath "${1:?usage: postgres-clients.sh PATH/TO/meridian [SUITE…]}")
export MERIDIAN
suites=("${@:2}")
[ $# -gt 1 ] || suites=(psycopg psycopg2 asyncpg pandas node jdbc pgx pgbench django pgvector)
scripts=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
cache=$(realpath -m "${MERIDIAN_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/meridian}")
folder=$cache/postgres-clients-$(echo "${PYTHON[*]} $NODE $JDBC $(python3 --version)" | cksum | cut -d ' ' -f 1)
export PYTHONPATH=$folder/python NODE_PATH=$folder/node/node_modules
cd "$scripts/../tests/clients/postgres"

mkdir -p "$folder"
work=$(mktemp -d "$folder/.work.XXXXXX")
trap 'rm -rf "$work"' EXIT
failed=()

# provide NAME COMMAND…: unless the cache has NAME, the command must create $work/NAME.
provide() {
    {
        flock 9
        if [ ! -e "$folder/$1" ]; then
            "${@:2}" >&2
            mv "$work/$1" "$folder/$1"
        fi
    } 9<"$folder"
}

has() {
    for tool; do
        command -v "$tool" >/dev/null || { echo "postgres-clients: skipped $suite: $tool is missing" && return 1; }
    done
}

run() {
    echo "postgres-clients: $suite"
    timeout 10m "$scripts/loopback.sh" python3 run.py "$@" </dev/null || failed+=("$suite")
}

run_with_django() {
    provide "django-$DJANGO" python3 -m pip install --quiet --disable-pip-version-check \
        --target "$work/django-$DJANGO" "Django==$DJANGO"
    PYTHONPATH=$PYTHONPATH:$folder/django-$DJANGO run python3 "$1"
}

provide python python3 -m pip install --quiet --disable-pip-version-check --target "$work/python" "${PYTHON[@]}"
for suite in "${suites[@]}"; do
    case $suite in
        psycopg | psycopg2 | asyncpg) run python3 drivers.py "$suite" ;;
        pandas) run python3 frames.py ;;
        node)
            has node npm || continue
            provide node npm install --silent --no-audit --no-fund --prefix "$work/node" "$NODE"
            run node node.js
            ;;
        jdbc)
            has java javac mvn || continue
            provide java mvn --batch-mode --quiet org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy \
                -Dartifact="org.postgresql:postgresql:$JDBC" -DoutputDirectory="$work/java"
            run java -cp "$folder/java/postgresql-$JDBC.jar" Jdbc.java
            ;;
        pgx)
            has go gofmt || continue
            [ -z "$(gofmt -l .)" ] || { echo "postgres-clients: gofmt rejects $(gofmt -l .)" >&2 && exit 1; }
            go test -c -o "$work/pgx" .
            run "$work/pgx" -test.v
            ;;
        pgbench)
            has pgbench || continue
            run python3 bench.py
            ;;
        django)
            has pg_config || continue
            run_with_django guide.py
            ;;
        pgvector) run_with_django vectors.py ;;
        *) echo "postgres-clients: there is no suite $suite" >&2 && exit 2 ;;
    esac
done
[ ${#failed[@]} -eq 0 ] || { echo "postgres-clients: failed: ${failed[*]}" >&2 && exit 1; }
