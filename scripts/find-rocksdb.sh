#!/usr/bin/env bash
# Finds a shared RocksDB of the version in Cargo.lock: the installed one, or else conda-forge's.
# Prints a folder for ROCKSDB_LIB_DIR, or fails. With --path, it only repeats an earlier result.
#
# The folder has an import library: empty functions, and the path of the real library as its soname.
# So programs find RocksDB without linker flags, which cargo would have to give to every crate.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

version=$(sed -n '/^name = "librocksdb-sys"/{n;s/.*+\(.*\)"/\1/p;}' Cargo.lock)
cache=${MERIDIAN_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/meridian}
folder=$cache/rocksdb-$version-shared

# Whether a program can load the library, and open databases with both compressions. It loads the
# system's libgcc first, as Rust programs do.
works() {
    cc -x c - -o "$draft/probe" -L"$draft" -Wl,--no-as-needed -lgcc_s -lrocksdb <<'PROGRAM' && "$draft/probe" "$draft/db"
void *rocksdb_options_create(void), *rocksdb_open(void *, const char *, char **);
void rocksdb_options_set_create_if_missing(void *, unsigned char);
void rocksdb_options_set_compression(void *, int), rocksdb_close(void *);
enum { LZ4 = 4, ZSTD = 7 };

static int opens(const char *path, int compression) {
    char *error = 0;
    void *options = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_compression(options, compression);
    void *database = rocksdb_open(options, path, &error);
    if (database) rocksdb_close(database);
    return !error;
}

int main(int count, char **words) { return !(opens(words[1], LZ4) && opens(words[1], ZSTD)); }
PROGRAM
}

# Takes the library in a folder, if there is one and it works.
take() {
    local library=$1/librocksdb.so.$version
    [ -e "$library" ] || return 1
    nm --dynamic --defined-only "$library" | awk '$3 ~ /^rocksdb_/ { print "void " $3 "(void) {}" }' |
        cc -shared -fPIC -x c - -o "$draft/librocksdb.so" -Xlinker -soname -Xlinker "$library" || return 1
    if ! works; then
        echo "rocksdb: $library does not load, or lacks LZ4 or Zstandard" >&2
        return 1
    fi
    echo "rocksdb: using $library" >&2
    mkdir -p "$folder" && mv "$draft/librocksdb.so" "$folder" && ln -sf "$library" "$folder/library"
}

installed() {
    pkg-config --variable=libdir rocksdb 2>/dev/null | tr -d '"' | grep . ||
        dirname "$(cc -print-file-name="librocksdb.so.$version")"
}

if [ ! -e "$folder/library" ]; then
    [[ ${1:-} != --path && $OSTYPE == linux* ]] || exit 1
    mkdir -p "$cache"
    draft=$(mktemp -d "$cache/.rocksdb-probe.XXXXXX")
    trap 'rm -rf "$draft"' EXIT
    if ! take "$(installed)"; then
        prefix=$(scripts/conda.sh "rocksdb=$version")
        take "$prefix/lib"
    fi
fi
echo "$folder"
