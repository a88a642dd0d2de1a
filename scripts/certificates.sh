#!/usr/bin/env bash
# Creates certificates for a cluster: an authority, and one certificate per node and client. Needs
# openssl. Run it on a separate machine: with ca.key, anyone can pose as any node or client.
#
#   certificates.sh DIR ca                      create DIR/ca.crt and DIR/ca.key
#   certificates.sh DIR node N HOST|IP ...      create DIR/nN.crt and DIR/nN.key
#   certificates.sh DIR client NAME             create DIR/NAME.crt and DIR/NAME.key
#   certificates.sh DIR show                    list names and expiry dates
#
# The certificate of a node contains the name nN.node.meridian, which other nodes check, and the
# names and addresses that clients connect to. The certificate of a client contains neither, so it
# cannot be used for a node. To renew a certificate, run the command again: existing keys are kept.
# Servers load renewed files within seconds.
#
#   CA_DAYS      days until the authority expires (3650)
#   DAYS         days until the other certificates expire (365)
set -euo pipefail
umask 077

say() { printf 'certificates: %s\n' "$*" >&2; }
die() { say "$*"; exit 1; }
usage() { sed -n '2,/^set /{/^set /d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}" >&2; exit 2; }

[ $# -ge 2 ] || usage
command -v openssl >/dev/null || die "openssl is missing"
DIR=$1 WHAT=$2
shift 2

# P-256 keys are short, and all TLS libraries support them.
new_key() {
    [ -e "$1" ] || openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$1" 2>/dev/null
}

# sign NAME SUBJECT USAGE ALTERNATIVE-NAMES
sign() {
    local name=$1 subject=$2 usage=$3 names=$4
    [ -e "$DIR/ca.key" ] || die "$DIR has no authority; create one with: $0 $DIR ca"
    new_key "$DIR/$name.key"
    {
        echo "basicConstraints = critical, CA:FALSE"
        echo "keyUsage = critical, digitalSignature"
        echo "extendedKeyUsage = $usage"
        echo "subjectAltName = $names"
    } >"$DIR/.extensions"
    # The serial number is random, so no counter is needed.
    openssl req -new -key "$DIR/$name.key" -subj "$subject" \
        | openssl x509 -req -CA "$DIR/ca.crt" -CAkey "$DIR/ca.key" -sha256 \
            -set_serial "0x$(openssl rand -hex 16 | sed 's/^[89a-f]/7/')" \
            -days "${DAYS:-365}" -extfile "$DIR/.extensions" -out "$DIR/.new.crt" 2>/dev/null \
        || die "openssl could not sign $name"
    rm -f "$DIR/.extensions"
    chmod 644 "$DIR/.new.crt"
    mv "$DIR/.new.crt" "$DIR/$name.crt"
    say "$DIR/$name.crt and $DIR/$name.key: $names"
}

case $WHAT in
ca)
    mkdir -p "$DIR"
    [ ! -e "$DIR/ca.key" ] || die "$DIR/ca.key exists; a new authority would invalidate all certificates"
    new_key "$DIR/ca.key"
    openssl req -x509 -new -key "$DIR/ca.key" -sha256 -days "${CA_DAYS:-3650}" \
        -subj "/CN=Meridian cluster authority" -out "$DIR/ca.crt" \
        -addext "keyUsage = critical, keyCertSign, cRLSign"
    chmod 644 "$DIR/ca.crt"
    say "copy $DIR/ca.crt to all nodes and clients; keep $DIR/ca.key secret"
    ;;
node)
    [ $# -ge 2 ] || usage
    case $1 in *[!0-9]* | 0*) die "invalid node number '$1'; write 1 or more" ;; esac
    node=$1 names="DNS:n$1.node.meridian"
    shift
    for host in "$@"; do
        # Digits with dots or colons are an address; everything else is a name.
        case $host in
        *:*) names+=",IP:${host//[\[\]]/}" ;;
        *[!0-9.]*) names+=",DNS:$host" ;;
        *) names+=",IP:$host" ;;
        esac
    done
    sign "n$node" "/CN=n$node" "serverAuth, clientAuth" "$names"
    ;;
client)
    [ $# -eq 1 ] || usage
    case $1 in
    ca | n[0-9]* | *[!A-Za-z0-9_-]*) die "invalid client name '$1'; use letters, digits, - and _" ;;
    esac
    sign "$1" "/CN=$1" "clientAuth" "DNS:$1.client.meridian"
    ;;
show)
    for file in "$DIR"/*.crt; do
        [ -e "$file" ] || die "$DIR has no certificates"
        end=$(openssl x509 -in "$file" -noout -enddate)
        names=$(openssl x509 -in "$file" -noout -ext subjectAltName 2>/dev/null | sed '1d;s/^ *//')
        printf '%-24s until %s  %s\n' "${file##*/}" "${end#notAfter=}" "$names"
    done
    ;;
*) usage ;;
esac
