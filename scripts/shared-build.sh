#!/usr/bin/env bash
# Runs a command in the copy of the sources that all checkouts share: shared-build.sh COMMAND [ARGUMENT…]
#
# Cargo compares the times of files, so it would compile all crates again in each new clone. The copy
# lies in the cache. Git writes only its files that differ, and cargo compiles only what they change.
# Afterwards the checkout gets the program, and each file that the command has written.
#
# Without Git, or with MERIDIAN_BUILD_HERE=1, the command runs in the checkout.
set -euo pipefail
cd -P "$(dirname "${BASH_SOURCE[0]}")/.."
checkout=$PWD
cache=${MERIDIAN_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/meridian}

if [[ -n ${MERIDIAN_BUILD_HERE:-} || ! -e .git ]] || ! head=$(git rev-parse -q --verify HEAD); then
    exec "$@"
fi
mkdir -p "$cache"
copy=$(cd -P "$cache" && pwd)/build
[ "$checkout" != "$copy" ] || exec "$@"

exec {lock}>"$copy.lock"
if ! flock --nonblock "$lock"; then
    echo "shared-build: waiting for another command in $copy" >&2
    flock "$lock"
fi

# The tracked files, and the new ones that can belong to the project. A universe in the root stays out.
sources() {
    local folders file
    mapfile -t folders < <({ git ls-files && git ls-files --others ':(glob)*/Cargo.toml'; } | sed -n 's,/.*,,p' | sort -u)
    {
        git ls-files -z --cached
        git ls-files -z --others --exclude-standard -- ':(glob)*.toml' ':(glob)*.md' .cargo "${folders[@]}"
    } | while IFS= read -rd '' file; do
        [[ -d $file && ! -L $file ]] || printf '%s\0' "$file"
    done
}

# A hook of Git sets variables that name the checkout's repository.
in_copy() { env -u GIT_DIR -u GIT_WORK_TREE -u GIT_INDEX_FILE -C "$copy" "$@"; }

# Gives the copy the commit and the files of the checkout, with all changes staged.
update_copy() {
    local index=$copy/.git/checkout-index tree
    [ -e "$copy/.git" ] || { mkdir -p "$copy" && in_copy git init --quiet; }
    # The lock shows that these are left from a killed command.
    rm -f "$index" "$index.lock" "$copy/.git/index.lock"
    if [ "$(in_copy git rev-parse -q --verify HEAD)" != "$head" ]; then
        local depth=--update-shallow
        [ ! -e "$copy/.git/shallow" ] || depth=--unshallow
        in_copy git fetch --quiet "$depth" "$checkout" HEAD
        in_copy git update-ref HEAD "$head"
    fi
    local snapshot=(in_copy env "GIT_INDEX_FILE=$index" git -C "$checkout" "--git-dir=$copy/.git" --work-tree=.)
    sources | "${snapshot[@]}" update-index --add --remove -z --stdin
    tree=$("${snapshot[@]}" write-tree)
    in_copy git update-index -q --refresh >/dev/null || true
    in_copy git read-tree --reset -u "$tree"
    in_copy git clean --quiet -fd -e /target
}

# Returns a written file, unless the checkout has another version than the command began with.
give_back() {
    if [ "$(git hash-object -- "$1" 2>/dev/null)" = "$(in_copy git rev-parse -q --verify ":$1")" ]; then
        mkdir -p -- "$(dirname -- "$1")"
        cp -- "$copy/$1" "$1"
    else
        echo "shared-build: $1 has changed in both places; the command's version is in $copy" >&2
    fi
}

update_copy
program=$copy/target/quick/meridian
status=0
# A server that outlives the command must not keep the lock.
in_copy env -u CARGO_TARGET_DIR "$@" {lock}>&- || status=$?

while IFS= read -rd '' file; do
    give_back "$file"
done < <(in_copy git diff -z --name-only --diff-filter=M && in_copy git ls-files -z --others --exclude-standard -x /target)

# Other commands leave the program of an earlier build there, perhaps of another checkout.
if [[ -n ${MERIDIAN_WANTS_PROGRAM:-} && $status -eq 0 ]]; then
    folder=${CARGO_TARGET_DIR:-target}/quick
    mkdir -p "$folder"
    [ "$program" -ef "$folder/meridian" ] || ln -f "$program" "$folder" 2>/dev/null ||
        cp --remove-destination "$program" "$folder"
fi
exit "$status"
