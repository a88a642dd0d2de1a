#!/usr/bin/env bash
# Compiles the RocksDB of librocksdb-sys into a static library in the user's cache folder, once per
# version. Prints the path of the folder to stdout, and progress to stderr. With --path, it compiles
# nothing: it prints the folder if the library exists, and fails otherwise.
#
# The build script of the crate compiles 342 files one by one, and each parses the same headers,
# which takes about 40 core-minutes. This script compiles the files of a folder as one unit, which
# takes six. All checkouts, profiles and target folders share the result.
#
#   ROCKSDB_LEVEL   `quick` (-O1, and -O0 for code that no request runs) or `release` (-O2)
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

RECIPE=3            # raise it when a change to this script must rebuild the library
LEVEL=${ROCKSDB_LEVEL:-quick}
case "$LEVEL" in
    quick) HOT=-O1 COLD=-O0 ;;
    release) HOT=-O2 COLD=-O2 ;;
    *) echo "rocksdb: ROCKSDB_LEVEL is '$LEVEL'; it must be quick or release" >&2; exit 2 ;;
esac
CXX=${CXX:-c++}
JOBS=${JOBS:-$(nproc 2>/dev/null || echo 2)}

say() { printf 'rocksdb: %s\n' "$*" >&2; }
die() { say "$*"; exit 1; }

# The folder of a locked dependency's sources: crate NAME at the version in Cargo.lock.
locked_version() {
    awk -v want="name = \"$1\"" '$0 == want { getline; gsub(/version = |"/, ""); print; exit }' Cargo.lock
}
crate_dir() {
    local version dir
    version=$(locked_version "$1")
    for dir in "${CARGO_HOME:-$HOME/.cargo}"/registry/src/*/"$1-$version"; do
        if [ -d "$dir" ]; then echo "$dir"; return; fi
    done
    return 1
}

VERSION=$(locked_version librocksdb-sys)
[ -n "$VERSION" ] || die "Cargo.lock has no librocksdb-sys"

command -v "$CXX" >/dev/null || die "no C++ compiler: install g++ (or set CXX)"
command -v ar >/dev/null || die "no ar: install binutils"

# The flags mirror librocksdb-sys' build.rs with the features our Cargo.toml asks for (lz4, zstd).
FLAGS=(-std=c++20 -g0 -fPIC -w -include cstdint
    -DNDEBUG=1 -DHAVE_ALIGNED_NEW -DHAVE_UINT128_EXTENSION
    -DROCKSDB_PLATFORM_POSIX -DROCKSDB_LIB_IO_POSIX -DLZ4=1 -DZSTD=1)
case "$(uname -s)" in
    Linux) FLAGS+=(-DOS_LINUX -DROCKSDB_SCHED_GETCPU_PRESENT -DROCKSDB_AUXV_GETAUXVAL_PRESENT
        -DROCKSDB_FALLOCATE_PRESENT -DROCKSDB_RANGESYNC_PRESENT) ;;
    Darwin) FLAGS+=(-DOS_MACOSX -DHAVE_FULLFSYNC) ;;   # there, fsync does not flush the drive
    *) die "no flags known for $(uname -s): use the bundled build (plain cargo build)" ;;
esac
# Meridian does not read the counters of each thread, which cost time for each scanned row.
if [ "$LEVEL" = release ]; then FLAGS+=(-DNPERF_CONTEXT -DNIOSTATS_CONTEXT); fi
case "$(uname -m)" in   # checksums in hardware
    x86_64) FLAGS+=(-msse4.2 -mpclmul) ;;
    aarch64) FLAGS+=(-march=armv8-a+crc+aes+crypto) ;;
esac

hash_of() { if command -v sha256sum >/dev/null; then sha256sum; else shasum -a 256; fi | cut -c1-12; }
HASH=$({ echo "$RECIPE" "$HOT" "$COLD" "${FLAGS[@]}"; "$CXX" -dumpmachine; "$CXX" -dumpversion; } | hash_of)
CACHE=${MERIDIAN_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/meridian}
OUT=$CACHE/rocksdb-${VERSION//+/_}-$HASH

if [ -f "$OUT/.done" ]; then echo "$OUT"; exit 0; fi
if [ "${1:-}" = --path ]; then exit 1; fi   # --path compiles nothing

if ! { crate_dir librocksdb-sys && crate_dir lz4-sys && crate_dir zstd-sys; } >/dev/null; then
    say "fetching the locked crates"
    cargo fetch --locked >&2
fi
SYS=$(crate_dir librocksdb-sys) || die "cargo's registry has no sources of librocksdb-sys"
LZ4=$(crate_dir lz4-sys)/liblz4/lib
ZSTD=$(crate_dir zstd-sys)/zstd/lib

mkdir -p "$CACHE"
TMP=$(mktemp -d "$CACHE/.rocksdb-build.XXXXXX")
trap 'rm -rf "$TMP"' EXIT
trap 'exit 130' INT TERM
INCLUDES=(-I"$SYS/rocksdb/include" -I"$SYS/rocksdb" -I"$SYS" -I"$LZ4" -I"$ZSTD")
FLAGS+=("${INCLUDES[@]}")

# The units, longest first: a name, an optimisation level, and a pattern for files that no earlier
# row matches. The last row compiles the remaining files one by one, because they define names that
# others also define, or set macros that affect later files.
UNITS=(
    "db $HOT ^db/[a-z0-9_]*\.cc$"
    "table $HOT ^table/(.*/)?[a-z0-9_]*\.cc$"
    "db_impl $HOT ^db/db_impl/"
    "utilities $COLD ^utilities/"
    "env $HOT ^(env|file|db/blob|db/wide|trace_replay|test_util|tools)/"
    "base $HOT ^(cache|logging|memory|memtable|monitoring|port|util)/"
    "compaction $HOT ^db/compaction/"
    "options $COLD ^options/"
    "single $HOT ."
)
ALONE='^(db/c|port/stack_trace|util/xxhash|util/crc32c|util/crc32c_arm64|table/block_based/filter_policy|util/compression|util/status|utilities/persistent_cache/.*)\.cc$'

grep -v -e '^util/build_version\.cc$' -e '^[[:space:]]*$' "$SYS/rocksdb_lib_sources.txt" >"$TMP/left"
SOURCES=$(wc -l <"$TMP/left")
LISTS=()
for row in "${UNITS[@]}"; do
    read -r name level pattern <<<"$row"
    if [ "$name" = single ]; then
        while read -r source; do
            LISTS+=("$TMP/one-${source//\//-}.list")
            echo "$source" >"${LISTS[-1]}"
            echo "$level" >"${LISTS[-1]%.list}.level"
        done <"$TMP/left"
        break
    fi
    LISTS+=("$TMP/$name.list")
    grep -E "$pattern" "$TMP/left" | grep -v -E "$ALONE" >"$TMP/$name.list" || true
    grep -v -x -F -f "$TMP/$name.list" "$TMP/left" >"$TMP/next" || true
    mv "$TMP/next" "$TMP/left"
    echo "$level" >"$TMP/$name.level"
done

# Compiles the sources of a list into objects beside it. If a unit does not compile, it is halved,
# down to single files, so a new RocksDB with new conflicts still builds, only slower.
compile() {
    local list=$1 base=${1%.list} count level half
    count=$(wc -l <"$list")
    level=$(cat "$base.level")
    if [ "$count" -eq 1 ]; then
        "$CXX" "${FLAGS[@]}" "$level" -c "$SYS/rocksdb/$(cat "$list")" -o "$base.o" && return
        say "cannot compile $(cat "$list")"
        return 1
    fi
    sed "s|.*|#include \"$SYS/rocksdb/&\"|" "$list" >"$base.cc"
    "$CXX" "${FLAGS[@]}" "$level" -c "$base.cc" -o "$base.o" 2>"$base.err" && return
    rm -f "$base.o"
    say "$(basename "$base") does not compile as one unit, trying halves: $(grep -m 1 'error' "$base.err" || head -n 1 "$base.err")"
    head -n $((count / 2)) "$list" >"$base-a.list"
    tail -n +$((count / 2 + 1)) "$list" >"$base-b.list"
    for half in a b; do
        cp "$base.level" "$base-$half.level"
        compile "$base-$half.list" || return
    done
}

say "compiling $SOURCES files as ${#LISTS[@]} units, once for this machine"
started=$SECONDS running=0 failed=0
finish_one() {
    wait -n || failed=1
    running=$((running - 1))
}
for list in "${LISTS[@]}"; do
    ((running < JOBS)) || finish_one
    ((failed == 0)) || break
    compile "$list" &
    running=$((running + 1))
done
while ((running > 0)); do finish_one; done
((failed == 0)) || die "RocksDB does not compile; see the errors above"
"$CXX" "${FLAGS[@]}" -c "$SYS/build_version.cc" -o "$TMP/build_version.o"

mkdir "$TMP/out"
ar crs "$TMP/out/librocksdb.a" "$TMP"/*.o
# The linker searches this folder first, so programs get the compiler's C++ library statically too.
# They then run on machines that have an older one.
CXX_LIBRARY=$("$CXX" -print-file-name=libstdc++.a)
if [ -f "$CXX_LIBRARY" ]; then cp "$CXX_LIBRARY" "$TMP/out"; fi
touch "$TMP/out/.done"
# If two builds run at the same time, the first result is kept.
[ -e "$OUT" ] || mv "$TMP/out" "$OUT"
[ -f "$OUT/.done" ] || die "$OUT is incomplete; remove it and run this script again"
say "built in $((SECONDS - started)) s: $OUT"
echo "$OUT"
