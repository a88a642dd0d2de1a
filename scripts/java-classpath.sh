#!/usr/bin/env bash
# Downloads the libraries of tests/clients/java/pom.xml, and prints their class path.
# Usage: java-classpath.sh [OPTION of Maven…]
set -euo pipefail

file=$(mktemp)
trap 'rm -f "$file"' EXIT
mvn --batch-mode --quiet --file "$(dirname "${BASH_SOURCE[0]}")/../tests/clients/java/pom.xml" "$@" validate \
    org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath -Dmdep.outputFile="$file" >&2
cat "$file"
