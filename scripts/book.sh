#!/usr/bin/env bash
# Builds the documentation as a site with search: book.sh RUSTDOC_FOLDER SITE_FOLDER
#
# mdBook comes from conda-forge. Without micromamba, mamba or conda, cargo compiles it.
set -euo pipefail

VERSION=0.5.2

scripts=$(dirname "${BASH_SOURCE[0]}")
if ! folder=$("$scripts/conda.sh" "mdbook=$VERSION"); then
    folder=${MERIDIAN_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/meridian}/mdbook-$VERSION
    [ -x "$folder/bin/mdbook" ] || cargo install --locked --root "$folder" "mdbook@$VERSION"
fi
PATH=$folder/bin:$PATH exec python3 "$scripts/book.py" "$@"
