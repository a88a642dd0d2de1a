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

# Prints `shell`, `python` or `javascript` if the file's extension or first line says so.
language() {
    local first_line=
    IFS= read -r -n 200 first_line <"$1" || true
    if [[ $1 =~ \.(ba)?sh$ || $first_line =~ ^#!.*[/\ ](ba|da|k)?sh( |$) ]]; then
        echo shell
    elif [[ $1 == *.py || $first_line =~ ^#!.*[/\ ]python ]]; then
        echo python
    elif [[ $1 == *.js ]]; then
        echo javascript
    fi
}

# lint FILE TOOL [ARGUMENT...]
lint() {
    "${@:2}" "./$1" </dev/null && return
    echo "lint-scripts: $2 rejects $1" >&2
    status=1
}

while read -r file; do
    if [[ $file != '#'* && ! -f $file ]]; then
        echo "lint-scripts: $file does not exist; remove it from $EXEMPT" >&2
        status=1
    fi
done <"$EXEMPT"

files=$(git -c core.quotePath=false ls-files --cached --others --exclude-standard)
while IFS= read -r file; do
    [ -f "$file" ] || continue
    case $(language "$file") in
        shell) lint "$file" shellcheck --external-sources ;;
        python)
            lint "$file" ruff check --quiet --no-cache
            [[ /$file == */tests/* ]] || lint "$file" mypy --disallow-untyped-defs --no-error-summary \
                --follow-imports=silent --ignore-missing-imports --cache-dir="$linters/mypy-cache"
            ;;
        javascript)
            lint "$file" deno lint --quiet --no-config
            [[ /$file == */tests/* ]] || lint "$file" deno check --quiet --no-config --check-js
            ;;
    esac
done < <(grep -vxFf "$EXEMPT" <<<"$files")
exit "$status"
