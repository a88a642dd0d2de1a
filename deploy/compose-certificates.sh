#!/bin/bash
# Issues the certificates of compose.yaml, and renews them once a day.
#
# /authority keeps all keys. Each folder in /issued is a volume of one other container, and gets the
# authority's certificate and that container's own certificate and key.
#
#   RENEW_SECONDS    seconds between renewals (86400)
set -euo pipefail
trap 'exit 0' TERM INT

# deliver NAME: each file is renamed into place, because a server may read it at any time.
deliver() {
    local file
    for file in ca.crt "$1.key" "$1.crt"; do
        install -o 10001 -g 10001 -m 0600 "/authority/$file" "/issued/$1/.new"
        mv "/issued/$1/.new" "/issued/$1/$file"
    done
}

rm -f /run/issued
[ -e /authority/ca.key ] || certificates.sh /authority ca
while true; do
    for node in 1 2 3; do
        certificates.sh /authority node "$node" meridian localhost 127.0.0.1
        deliver "n$node"
    done
    certificates.sh /authority client operator
    deliver operator
    # The health check waits for this file.
    touch /run/issued
    # Bash runs a trap during `wait`, but not during a command in the foreground.
    sleep "${RENEW_SECONDS:-86400}" &
    wait $!
done
