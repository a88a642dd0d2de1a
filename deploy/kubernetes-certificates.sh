#!/usr/bin/env bash
# Issues or renews the certificates of kubernetes.yaml, and prints them as a ConfigMap and a Secret.
#
#   kubernetes-certificates.sh DIR NUMBER... | kubectl apply -f -
#
# The numbers are the node numbers of the pods meridian-0, meridian-1 and so on. List more numbers
# than pods to allow scaling. Never use a number with another disk: if meridian-1 has lost its
# volume, change `1 2 3 4 5` to `1 6 3 4 5`, delete the pod, and run `meridian admin replace-node 2 6`.
#
# DIR keeps the authority and all keys; the output has only the keys of the nodes. Run the same
# command again within a year. The servers load the renewed certificates without a restart.
#
#   NAMESPACE    the namespace of the pods (default)
#   API_NAMES    further names or addresses under which clients reach the Service meridian-api
set -euo pipefail

die() { printf 'kubernetes-certificates: %s\n' "$*" >&2; exit 2; }
[ $# -ge 2 ] || die "usage: $0 DIR NUMBER..."
certificates=$(dirname "${BASH_SOURCE[0]}")/../scripts/certificates.sh
folder=$1 namespace=${NAMESPACE:-default}
shift
numbers=("$@")
read -ra api_names <<<"${API_NAMES:-}"
repeated=$(printf '%s\n' "$@" | sort | uniq -d | xargs)
[ -z "$repeated" ] || die "node number $repeated is repeated; each pod needs its own"

[ -e "$folder/ca.crt" ] || "$certificates" "$folder" ca
for pod in "${!numbers[@]}"; do
    "$certificates" "$folder" node "${numbers[pod]}" \
        {"meridian-$pod.meridian",meridian-api}{,".$namespace"{,.svc,.svc.cluster.local}} \
        localhost 127.0.0.1 "${api_names[@]}"
done

# header KIND NAME
header() {
    printf -- '---\napiVersion: v1\nkind: %s\n' "$1"
    printf 'metadata: {name: %s, namespace: "%s", labels: {app: meridian}}\ndata:\n' "$2" "$namespace"
}

header ConfigMap meridian-certificates
printf '  numbers: "%s\\n"\n' "$*"
for name in ca "${numbers[@]/#/n}"; do
    echo "  $name.crt: |"
    sed 's/^/    /' "$folder/$name.crt"
done
header Secret meridian-keys
for pod in "${!numbers[@]}"; do
    echo "  meridian-$pod.key: $(openssl base64 -A -in "$folder/n${numbers[pod]}.key")"
done
