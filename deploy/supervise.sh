#!/bin/bash
# Runs a server, and restarts it after a crash: supervise.sh COMMAND...
#
# Docker's restart policies cannot exclude exit codes. This script has the policy of
# meridian.service: no restart after exit code 2 (wrong configuration) or 74 (disk failure), and at
# most ten starts in five minutes. It exits with the last exit code of the server.
set -u
child='' stopping=false starts=0 since=$SECONDS

forward() {
    stopping=true
    [ -z "$child" ] || kill -TERM "$child" 2>/dev/null
}
trap forward TERM INT

while true; do
    if ((SECONDS - since > 300)); then starts=0 since=$SECONDS; fi
    starts=$((starts + 1))
    "$@" &
    child=$!
    ! $stopping || forward
    # A signal interrupts `wait`, which then leaves `ended` unset.
    until
        wait -n -p ended "$child"
        code=$?
        [ -n "${ended:-}" ] || [ "$code" -eq 127 ]
    do :; done
    child=''
    if $stopping || ((code == 0)); then exit "$code"; fi
    if ((code == 2 || code == 74 || starts >= 10)); then
        echo "supervise: exit code $code; correct the cause, then start the container again" >&2
        exit "$code"
    fi
    echo "supervise: exit code $code; restarting in 2 s" >&2
    sleep 2
    ! $stopping || exit "$code"
done
