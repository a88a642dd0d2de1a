#!/usr/bin/env bash
# Measures Meridian beside etcd, PostgreSQL and SQLite on this machine. Writes the tables of
# docs/internals/performance.md, their chart, and the README's figures.
# `make peers` calls it; usage: peers.sh PATH/TO/meridian [--only-queries | --only-writes | --only-pgbench]
#
#   PEERS_SECONDS    seconds for each measurement (10)
#   PEERS_ROUNDS     number of times that each measurement is made; the median counts (3)
#   PEERS_FLIGHTS    folder with the flights (examples/flights, which has two weeks)
#   PEERS_SCALE      scale factor of TPC-H (0.1)
#   PEERS_ROWS       rows for the prepared statements, which also run with ten times as many (100000)
#   PEERS_WAREHOUSES warehouses of the workload derived from TPC-C (2)
#   PEERS_DOCUMENT   file with the markers of the table (docs/internals/performance.md)
#
# Programs that are missing are installed in the cache, without root and without services. Where
# Google's emulator of Cloud Spanner (gateway_main) is on the path or part of gcloud, it is measured too.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

MERIDIAN=${1:?usage: peers.sh PATH/TO/meridian}
CACHE=${MERIDIAN_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/meridian}/peers

say() { printf 'peers: %s\n' "$*" >&2; }

from_conda() { # PACKAGE
    command -v micromamba >/dev/null || return 1
    say "installing $1 from conda-forge in $CACHE/$1"
    micromamba create --quiet --yes --prefix "$CACHE/$1" --channel conda-forge "$1" >&2
}

# Unpacks a Debian package. Installing it would start a service.
from_debian() { # PACKAGE
    command -v apt-get >/dev/null && command -v dpkg-deb >/dev/null || return 1
    say "unpacking Debian's $1 in $CACHE/$1"
    local draft
    draft=$(mktemp -d)
    (cd "$draft" && apt-get download "$1" >&2) && dpkg-deb --extract "$draft/$1"_*.deb "$CACHE/$1"
    local result=$?
    rm -rf "$draft"
    return $result
}

# Prints the folder of a program: on the path, or below one of these folders.
folder_of() { # PROGRAM FOLDER…
    local program=$1 found
    shift
    if found=$(type -P "$program"); then
        dirname "$(readlink -f "$found")"
        return
    fi
    found=$(find "$@" -path "*/bin/$program" 2>/dev/null | sort -V | tail -n 1)
    [ -n "$found" ] && dirname "$found"
}

find_etcd() { folder_of etcd "$CACHE"; }
find_postgres() { folder_of initdb /usr/lib/postgresql /usr/pgsql-* /opt/homebrew/opt "$CACHE"; }

missing() { # PROGRAM PACKAGES
    say "$1 is missing, and cannot be installed from here: install the package $2"
    exit 1
}

mkdir -p "$CACHE"
find_etcd >/dev/null || from_debian etcd-server || from_conda etcd || true
find_postgres >/dev/null || from_conda postgresql || true
ETCD=$(find_etcd) || missing etcd "etcd (Debian: etcd-server)"
POSTGRES=$(find_postgres) || missing PostgreSQL "postgresql"

exec python3 scripts/peers.py --meridian "$MERIDIAN" --etcd "$ETCD/etcd" --postgres "$POSTGRES" \
    --seconds "${PEERS_SECONDS:-10}" --rounds "${PEERS_ROUNDS:-3}" --scale "${PEERS_SCALE:-0.1}" \
    --rows "${PEERS_ROWS:-100000}" --warehouses "${PEERS_WAREHOUSES:-2}" \
    --flights "${PEERS_FLIGHTS:-examples/flights}" --document "${PEERS_DOCUMENT:-docs/internals/performance.md}" \
    "${@:2}"
