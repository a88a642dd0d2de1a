# Sets the environment for builds. The other scripts source it; source it before plain cargo
# commands too:
#   . scripts/env.sh
#
# It selects the prebuilt library for librocksdb-sys and a libclang for bindgen. Without it,
# `cargo build` works wherever libclang is installed, but compiles RocksDB itself, which takes a
# quarter of an hour on two cores.
#
# Works in bash and zsh, and never fails. A missing library stays unset; scripts/setup.sh installs
# it.

_meridian_root=$(cd "$(dirname "${BASH_SOURCE[0]:-$0}")/.." && pwd)
_meridian_cache=${MERIDIAN_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/meridian}

# rustup installs cargo here; a new shell may not have it on its path.
case ":$PATH:" in
    *":${CARGO_HOME:-$HOME/.cargo}/bin:"*) ;;
    *) [ -d "${CARGO_HOME:-$HOME/.cargo}/bin" ] && export PATH="${CARGO_HOME:-$HOME/.cargo}/bin:$PATH" ;;
esac

# With huge pages, the allocator of rustc causes a fifth of the page faults.
if [ -d /sys/kernel/mm/transparent_hugepage ]; then
    export MALLOC_CONF=${MALLOC_CONF-thp:always,metadata_thp:always}
fi

# ROCKSDB_LEVEL asks for the static library of build-rocksdb.sh, as packages need it.
if [ -z "${ROCKSDB_LEVEL:-}" ] && _meridian_lib=$("$_meridian_root/scripts/find-rocksdb.sh" --path); then
    export ROCKSDB_LIB_DIR=$_meridian_lib
    unset ROCKSDB_STATIC
elif _meridian_lib=$("$_meridian_root/scripts/build-rocksdb.sh" --path 2>/dev/null); then
    export ROCKSDB_LIB_DIR=$_meridian_lib ROCKSDB_STATIC=1
fi

# A libclang from PyPI (see setup.sh) lacks the compiler's own headers, so those of gcc are used.
if [ -z "${LIBCLANG_PATH:-}" ] && [ -e "$_meridian_cache/libclang/.done" ]; then
    export LIBCLANG_PATH=$_meridian_cache/libclang
    if _meridian_gcc=$(cc -print-file-name=include 2>/dev/null) && [ -d "$_meridian_gcc" ]; then
        export BINDGEN_EXTRA_CLANG_ARGS="${BINDGEN_EXTRA_CLANG_ARGS:-} -isystem $_meridian_gcc"
    fi
fi
unset _meridian_root _meridian_cache _meridian_lib _meridian_gcc
