#!/usr/bin/env bash
# Runs Google's client for Java, JDBC, Hibernate, Flyway and Beam against Meridian. Needs Java 25 and Maven 3.10.
# Usage: java-clients.sh PATH/TO/meridian [OPTION of JUnit's console, such as --include-classname='.*BeamTest'…]
set -euo pipefail

MERIDIAN=$(realpath "${1:?usage: java-clients.sh PATH/TO/meridian [OPTION…]}")
export MERIDIAN
scripts=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
cd "$scripts/../tests/clients/java"

classes=$(mktemp -d)
trap 'rm -rf "$classes"' EXIT
libraries=$("$scripts/java-classpath.sh")
javac -proc:none -Xlint:all,-path,-classfile -Werror -cp "$libraries" -d "$classes" clients/*.java
# An empty configuration silences the libraries' log.
"$scripts/loopback.sh" java -Djava.util.logging.config.file=/dev/null -cp "$classes:$libraries" \
    org.junit.platform.console.ConsoleLauncher execute --disable-banner --fail-if-no-tests --scan-classpath "$classes" \
    --config junit.jupiter.execution.timeout.default=10m "${@:2}"
