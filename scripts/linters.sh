#!/usr/bin/env bash
# Installs ruff, mypy, deno and shellcheck into the cache if missing, and prints their folder.
#
# ruff, mypy and deno come from PyPI, and shellcheck from conda-forge. Without micromamba, the
# system's shellcheck is used, whatever its version. If there is none, apt-get installs it.
set -euo pipefail

PYTHON=(ruff==0.17.9 mypy==2.5.0 deno==2.9.10)
SHELLCHECK=shellcheck=0.11.0

say() { printf 'linters: %s\n' "$*" >&2; }

from_apt() {
    local sudo=()
    [ "$(id -u)" -eq 0 ] || sudo=(sudo -n)
    say "installing $1 with apt-get"
    if ! "${sudo[@]}" apt-get update -qq || ! "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive \
        apt-get install -y -qq --no-install-recommends "$1"; then
        say "cannot install $1; install it with your package manager"
        exit 1
    fi
}

install_into() {
    say "installing ${PYTHON[*]}"
    python3 -m pip install --quiet --disable-pip-version-check --target "$1" "${PYTHON[@]}"
    if command -v micromamba >/dev/null &&
        micromamba create --quiet --yes --prefix "$1/conda" --channel conda-forge "$SHELLCHECK"; then
        ln -s ../conda/bin/shellcheck "$1/bin/shellcheck"
    else
        command -v shellcheck >/dev/null || from_apt shellcheck
        ln -s "$(command -v shellcheck)" "$1/bin/shellcheck"
    fi
}

python3 -m pip --version >/dev/null 2>&1 || from_apt python3-pip >&2

# mypy is compiled for one version of Python.
versions=$(echo "${PYTHON[*]} $SHELLCHECK $(python3 --version)" | cksum | cut -d ' ' -f 1)
cache=${MERIDIAN_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/meridian}
folder=$cache/linters-$versions

if [ ! -x "$folder/bin/shellcheck" ]; then
    mkdir -p "$cache"
    draft=$(mktemp -d "$cache/.linters.XXXXXX")
    trap 'rm -rf "$draft"' EXIT
    install_into "$draft" >&2
    rm -rf "$folder"
    mv "$draft" "$folder"
fi
echo "$folder"
