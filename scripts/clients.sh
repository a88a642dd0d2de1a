#!/usr/bin/env bash
# Installs the official clients of Cloud Spanner for the tests, and prints their folder.
#
# The Python packages contain the Go client (spannerlib-python) and the Rust client
# (adbc-driver-spanner) as libraries, so neither Go nor a build is needed. Missing tools are installed
# with apt-get.
set -euo pipefail

PYTHON=(google-cloud-spanner==3.72.3 spannerlib-python==0.1.1 adbc-driver-spanner==0.7.0
    sqlalchemy-spanner==1.21.1 pyarrow openpyxl==3.1.5)
NODE=(@google-cloud/spanner@9.1.2)

cache=${MERIDIAN_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/meridian}
wanted=$(printf '%s\n' "${PYTHON[@]}" "${NODE[@]}" "$(python3 --version)" | cksum | cut -d ' ' -f 1)
folder=$cache/clients-$wanted

# Tests run this script side by side, and only one may install.
exec 9<"${BASH_SOURCE[0]}"
flock 9
missing=()
python3 -m pip --version >/dev/null 2>&1 || missing+=(python3-pip)
command -v npm >/dev/null || missing+=(nodejs npm)
PATH=$PATH:/usr/sbin command -v haproxy >/dev/null || missing+=(haproxy)
if [ ${#missing[@]} -gt 0 ]; then
    sudo=
    [ "$(id -u)" -eq 0 ] || sudo="sudo -n"
    echo "clients: installing ${missing[*]} with apt-get" >&2
    $sudo apt-get update -qq >&2
    $sudo env DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=300 install -y -qq --no-install-recommends \
        "${missing[@]}" >&2
fi

if [ ! -e "$folder/.done" ]; then
    mkdir -p "$cache"
    draft=$(mktemp -d "$cache/.clients.XXXXXX")
    python3 -m pip install --quiet --no-compile --disable-pip-version-check --target "$draft/python" "${PYTHON[@]}" >&2
    npm install --silent --no-audit --no-fund --prefix "$draft/node" "${NODE[@]}" >&2
    touch "$draft/.done"
    rm -rf "$folder"
    mv "$draft" "$folder"
fi
echo "$folder"
