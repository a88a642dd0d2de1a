#!/usr/bin/env bash
# Lints the scripts of the Git checkout in the current folder, except those in scripts/unlinted.txt.
#
# Shell scripts must pass shellcheck, and Python scripts must pass ruff. Python scripts outside of a
# `tests` folder must also have type annotations and pass mypy. For JavaScript, deno does both jobs.
set -euo pipefail

EXEMPT=scripts/unlinted.txt

linters=$("$(dirname "${BASH_SOURCE[0]}")/linters.sh")
export PATH=$linters/bin:$PATH PYTHONPATH=$linters DENO_DIR=$linters/deno-cache DENO_NO_UPDATE_CHECK=1
status=0
shell=() python=() typed_python=() javascript=() typed_javascript=()

# Adds a file to the lists of the language that its extension or first line names.
classify() {
    local first_line=
    IFS= read -r -n 200 first_line <"$1" || true
    if [[ $1 =~ \.(ba)?sh$ || $first_line =~ ^#!.*[/\ ](ba|da|k)?sh( |$) ]]; then
        shell+=("$1")
    elif [[ $1 == *.py || $first_line =~ ^#!.*[/\ ]python ]]; then
        python+=("$1")
        [[ $1 == */tests/* ]] || typed_python+=("$1")
    elif [[ $1 == *.js ]]; then
        javascript+=("$1")
        [[ $1 == */tests/* ]] || typed_javascript+=("$1")
    fi
}

# lint LIST TOOL [ARGUMENT...]: a tool can take seconds to start, so it gets single files only if it
# rejects the whole list.
lint() {
    local -n list=$1
    local file
    if [ ${#list[@]} -eq 0 ] || "${@:2}" "${list[@]}" </dev/null &>/dev/null; then return; fi
    for file in "${list[@]}"; do
        "${@:2}" "$file" </dev/null && continue
        echo "lint-scripts: $2 rejects ${file#./}" >&2
        status=1
    done
}

while read -r file; do
    if [[ $file != '#'* && ! -f $file ]]; then
        echo "lint-scripts: $file does not exist; remove it from $EXEMPT" >&2
        status=1
    fi
done <"$EXEMPT"

files=$(git -c core.quotePath=false ls-files --cached --others --exclude-standard)
while IFS= read -r file; do
    [ ! -f "$file" ] || classify "./$file"
done < <(grep -vxFf "$EXEMPT" <<<"$files")

lint shell shellcheck --external-sources
lint python ruff check --quiet --no-cache
lint typed_python mypy --disallow-untyped-defs --no-error-summary --follow-imports=silent \
    --ignore-missing-imports --cache-dir="$linters/mypy-cache"
lint javascript deno lint --quiet --no-config
lint typed_javascript deno check --quiet --no-config --check-js
exit "$status"
