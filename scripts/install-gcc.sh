#!/usr/bin/env bash
# Installs GCC 16 from conda-forge, for systems that have an older one: install-gcc.sh FOLDER
#
# FOLDER gets the commands cc, gcc, c++ and g++, so it must come first on the path. They use the
# headers and the C library of the system.
set -euo pipefail

folder=${1:?usage: install-gcc.sh FOLDER}
prefix=$("$(dirname "${BASH_SOURCE[0]}")/conda.sh" gxx=16)
system=$(uname -m)-linux-gnu
mkdir -p "$folder"
for name in cc gcc c++ g++; do
    printf '#!/bin/sh\nexec "%s" --sysroot=/ -B/usr/lib/%s -idirafter /usr/include/%s "$@"\n' \
        "$prefix/bin/$name" "$system" "$system" >"$folder/$name"
    chmod +x "$folder/$name"
done
