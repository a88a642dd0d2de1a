#!/usr/bin/env bash
# Runs the test suites of Google's clients for Python, Go and Java against Meridian, and against Google's
# emulator if it is installed.
# Usage: suites.sh PATH/TO/meridian [OPTION…]; --help lists the options.
#
# The tests come with the packages of the clients, and stay in the cache.
set -euo pipefail

SOURCES=(google-cloud-spanner==3.72.3 sqlalchemy-spanner==1.21.1)
# The compliance tests are written for SQLAlchemy 2.0.
TOOLS=(sqlalchemy==2.0.47 pytest==9.2.0 pytest-asyncio==1.5.0 pytest-timeout==2.4.0 mock
    google-cloud-testutils)

: "${1:?usage: suites.sh PATH/TO/meridian [OPTION…]}"
cache=${MERIDIAN_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/meridian}
folder=$cache/suites-$(printf '%s\n' "${SOURCES[@]}" "${TOOLS[@]}" | cksum | cut -d ' ' -f 1)

if [ ! -d "$folder" ]; then
    echo "suites: installing the tests in $folder" >&2
    mkdir -p "$cache"
    draft=$(mktemp -d "$cache/.suites.XXXXXX")
    trap 'rm -rf "$draft"' EXIT
    pip=(python3 -m pip --quiet --disable-pip-version-check)
    "${pip[@]}" install --target "$draft/python" "${SOURCES[@]}" "${TOOLS[@]}" >&2
    for source in "${SOURCES[@]}"; do
        name=${source%==*}
        "${pip[@]}" download --no-deps --no-binary "$name" --dest "$draft/$name" "$source" >&2
        tar -xzf "$draft/$name"/*.tar.gz -C "$draft/$name" --strip-components 1
    done
    mv "$draft" "$folder"
fi

scripts=$(dirname "${BASH_SOURCE[0]}")
suites=(python3 -B "$scripts/suites.py" --sources "$folder" "$@")
"${suites[@]}" --install
exec "$scripts/loopback.sh" "${suites[@]}"
