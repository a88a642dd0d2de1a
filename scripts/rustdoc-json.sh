#!/usr/bin/env bash
# Stands in for rustdoc, and describes a crate as JSON for freeze_api.py. Only `client` also gets its
# pages. The others get an empty one, because cargo documents a crate again if its page is missing.
set -euo pipefail

crate='' folder='' previous=''
for argument in "$@"; do
    case $previous in
        --crate-name) crate=$argument ;;
        -o) folder=$argument ;;
    esac
    previous=$argument
done
[ -n "$crate" ] || exec rustdoc "$@"

# Without hidden items, rustdoc would also omit the public exports of a hidden module.
RUSTC_BOOTSTRAP=1 rustdoc "$@" -Zunstable-options --output-format json --document-hidden-items --cap-lints allow
[ "$crate" != client ] || exec rustdoc "$@" -D warnings
mkdir -p "$folder/$crate"
touch "$folder/$crate/index.html"
