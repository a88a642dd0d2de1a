#!/usr/bin/env bash
# Builds the runtime stages of the Dockerfile around a binary, and tests them. `make images` calls
# it; usage: images.sh PATH/TO/meridian
#
# Needs root, but no container engine and no registry: debootstrap makes the base image, and buildah
# builds and runs the others. The tests run in a network namespace that has only loopback, so the
# images keep their own addresses and ports. The images stay in the cache folder.
set -euo pipefail

SELF=$(realpath "${BASH_SOURCE[0]}")
SOURCE=${SELF%/scripts/*}
CACHE=${MERIDIAN_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/meridian}/images
BASE=debian:bookworm-slim

say() { printf 'images: %s\n' "$*" >&2; }
die() { say "$*"; exit 1; }

# The vfs driver and chroot isolation also work inside another container.
store() {
    TMPDIR=$CACHE/tmp BUILDAH_ISOLATION=chroot \
        buildah --root "$CACHE/store" --runroot "$CACHE/run" --storage-driver vfs "$@"
}

# ------------------------------------------------------------------------------------- building

install_tools() {
    local pair missing=()
    for pair in buildah:buildah debootstrap:debootstrap ip:iproute2 curl:curl strip:binutils; do
        command -v "${pair%:*}" >/dev/null || missing+=("${pair#*:}")
    done
    [ ${#missing[@]} -gt 0 ] || return 0
    command -v apt-get >/dev/null || die "install these packages first: ${missing[*]}"
    say "installing ${missing[*]} with apt-get"
    apt-get update -qq >&2
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >&2
}

# quietly COMMAND...: shows the output only if the command fails.
quietly() {
    "$@" >"$CACHE/build.log" 2>&1 && return
    tail -n 30 "$CACHE/build.log" >&2
    die "failed: $*"
}

make_base() {
    local draft=$CACHE/tmp/base container
    say "making $BASE with debootstrap"
    # The mounts of debootstrap end with this namespace, also if it is interrupted.
    quietly unshare --mount debootstrap --variant=minbase bookworm "$draft"
    rm -rf "$draft"/var/cache/apt/archives/*.deb "$draft"/var/lib/apt/lists/* "$draft"/usr/share/{doc,locale}/*
    container=$(store from scratch)
    quietly store copy "$container" "$draft" /
    quietly store config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$container"
    quietly store commit --rm "$container" "$BASE"
}

build_images() { # BINARY
    local stage=$CACHE/tmp/stage
    store inspect --type image "$BASE" >/dev/null 2>&1 || make_base
    # This folder replaces the stage that compiles the binary.
    mkdir -p "$stage/usr/local/bin"
    strip -o "$stage/usr/local/bin/meridian" "$1"
    local build=(store build --pull-never --format docker --build-context "build=$stage")
    say "building meridian, meridian-certificates and spanner-emulator"
    quietly "${build[@]}" --tag meridian "$SOURCE"
    quietly "${build[@]}" --tag meridian-certificates --target certificates "$SOURCE"
    quietly "${build[@]}" --tag spanner-emulator --target emulator "$SOURCE"
    quietly store rmi --prune
}

# ----------------------------------------------------------------------------- running containers

# Prints a list in an image's configuration, one word per line.
configured() { # IMAGE FIELD
    store inspect --type image --format "{{range .Docker.Config.$2}}{{println .}}{{end}}" "$1" | sed '/^$/d'
}

# inside IMAGE COMMAND...: like `docker exec`, with the volumes and variables in OPTIONS.
inside() {
    store run --volume "$WORK/pids:/pids" "${OPTIONS[@]}" "test-$1" -- "${@:2}" </dev/null
}

# start IMAGE [--entrypoint PROGRAM] [ARGUMENT...]: like `docker run -d`. Sets PID and JOB.
start() {
    local image=$1 entrypoint
    shift
    if [ "${1:-}" = --entrypoint ]; then
        entrypoint=("$2")
        shift 2
    else
        mapfile -t entrypoint < <(configured "$image" Entrypoint)
        [ $# -gt 0 ] || mapfile -t -O ${#entrypoint[@]} entrypoint < <(configured "$image" Cmd)
    fi
    rm -f "$WORK/pids/main"
    inside "$image" sh -c 'echo $$ >/pids/main && exec "$@"' sh "${entrypoint[@]}" "$@" >"$WORK/log" 2>&1 &
    JOB=$!
    eventually test -s "$WORK/pids/main"
    PID=$(<"$WORK/pids/main")
}

# Repeats a command for up to a minute, while the container runs.
eventually() {
    local end=$((SECONDS + 60)) running=true
    until "$@" >/dev/null 2>&1; do
        $running || die "the container has ended before this succeeded: $*"
        ((SECONDS < end)) || die "no success within 60 s: $*"
        kill -0 "$JOB" 2>/dev/null || running=false
        sleep 0.2
    done
}

differ() { ! cmp -s "$1" "$2"; }
has_ended() { ! kill -0 "$JOB"; }

# Waits for the container, and compares its exit code.
exits_with() {
    local code=0
    eventually has_ended
    wait "$JOB" || code=$?
    PID=''
    expect "$1" "$code"
}

stop() { kill -TERM "$PID" && exits_with 0; }
expect() { [ "$1" = "$2" ] || die "expected '$1', but got '$2'"; }
children() { xargs <"/proc/$PID/task/$PID/children"; }

kill_container() {
    local started=()
    [ -n "$PID" ] || return 0
    read -ra started <<<"$(children 2>/dev/null)"
    kill -KILL "$PID" "${started[@]}" 2>/dev/null || true
    wait
}

# ---------------------------------------------------------------------------------------- tests

certificates_are_issued() {
    OPTIONS=(--volume "$WORK/authority:/authority")
    start meridian-certificates /authority ca
    exits_with 0
    start meridian-certificates /authority show
    exits_with 0
    grep -q '^ca.crt  *until' "$WORK/log"
}

each_volume_gets_one_key_and_renewals() {
    local name
    OPTIONS=(--volume "$WORK/authority:/authority" --volume "$WORK/issued:/issued" --env RENEW_SECONDS=1)
    start meridian-certificates --entrypoint compose-certificates.sh
    eventually test -e "$WORK/issued/operator/operator.crt"
    cp "$WORK/issued/n1/n1.crt" "$WORK/first.crt"
    eventually differ "$WORK/first.crt" "$WORK/issued/n1/n1.crt"
    stop
    for name in n1 n2 n3 operator; do
        expect "ca.crt $name.crt $name.key" "$(cd "$WORK/issued/$name" && echo *)"
    done
}

# Sets OPTIONS for one node with TLS, and with the image's default addresses. The data stays in the
# image's volume from one test to the next.
configure_node() {
    local setting
    OPTIONS=(--volume "$WORK/issued:/issued:ro")
    for setting in NODE=1 INIT=true ADVERTISE=127.0.0.1:7100 SPANNER_LISTEN=0.0.0.0:9010 \
        TLS_CA=/issued/n1/ca.crt TLS_CERT=/issued/n1/n1.crt TLS_KEY=/issued/n1/n1.key; do
        OPTIONS+=(--env "MERIDIAN_$setting")
    done
}

sql() {
    inside meridian meridian sql --connect 127.0.0.1:7100 --format csv --tls-ca /issued/operator/ca.crt \
        --tls-cert /issued/operator/operator.crt --tls-key /issued/operator/operator.key -e "$1" | xargs
}

# Creates an instance through the REST API.
create_instance() { # URL
    curl --silent --show-error --fail --noproxy '*' --max-time 10 --json '{"instanceId": "images", "instance": {}}' \
        "$1/v1/projects/p/instances" | grep 'projects/p/instances/images' >/dev/null
}

server_answers_and_stops() {
    local check keys=$WORK/issued/operator
    configure_node
    mapfile -t check < <(configured meridian Healthcheck.Test | sed 1d)
    if inside meridian "${check[@]}" 2>/dev/null; then die "the health check passes without a server"; fi
    start meridian
    eventually inside meridian meridian-healthcheck /readyz
    inside meridian "${check[@]}" >/dev/null
    expect 10001 "$(stat -c %u "/proc/$PID")"
    expect 'id 7' "$(sql 'CREATE TABLE t (id INT64) PRIMARY KEY (id); INSERT INTO t VALUES (7); SELECT id FROM t')"
    curl --silent --show-error --fail --noproxy '*' --max-time 10 --output /dev/null --cacert "$keys/ca.crt" \
        --cert "$keys/operator.crt" --key "$keys/operator.key" https://localhost:9010/v1/projects/p/instances
    stop
}

server_needs_tls() {
    start meridian server --node 1 --advertise 127.0.0.1:7100
    exits_with 2
    grep -q -e --insecure "$WORK/log"
}

supervisor_restarts_after_a_crash() {
    configure_node
    start meridian --entrypoint meridian-supervise meridian server
    eventually inside meridian meridian-healthcheck /readyz
    kill -KILL "$(children)"
    eventually grep 'exit code 137; restarting' "$WORK/log"
    eventually inside meridian meridian-healthcheck /readyz
    expect 'id 7' "$(sql 'SELECT id FROM t')"
    stop
}

supervisor_stops_after() { # EXIT-CODE
    start meridian --entrypoint meridian-supervise sh -c "echo started; exit $1"
    exits_with "$1"
    expect 1 "$(grep -c '^started' "$WORK/log")"
}

# 127.0.0.2 reaches the emulator only if it listens on all addresses, as a published port needs.
emulator_answers() { # PORT [ARGUMENT...]
    start spanner-emulator "${@:2}"
    eventually grep 'Cloud Spanner emulator running' "$WORK/log"
    create_instance "http://127.0.0.2:$1"
    stop
}

# Runs a test in a subshell that ends at the first failed command, and counts a failure.
check() {
    local code
    : >"$WORK/log"
    set +e
    (
        set -e
        OPTIONS=() PID=''
        trap kill_container EXIT
        "$@"
    )
    code=$?
    set -e
    if [ "$code" -eq 0 ]; then say "ok: $*"; return; fi
    say "FAILED: $*"
    tail -n 10 "$WORK/log" | sed 's/^/    /' >&2
    FAILURES=$((FAILURES + 1))
}

test_images() {
    local image
    WORK=$CACHE/tmp/test FAILURES=0
    ip link set lo up
    mkdir -p "$WORK"/{authority,issued/{n1,n2,n3,operator}}
    install -d -o 10001 -g 10001 "$WORK/pids"
    for image in meridian meridian-certificates spanner-emulator; do
        store from --pull-never --name "test-$image" "$image" >/dev/null
    done
    check certificates_are_issued
    check each_volume_gets_one_key_and_renewals
    check server_answers_and_stops
    check server_needs_tls
    check supervisor_restarts_after_a_crash
    check supervisor_stops_after 2
    check supervisor_stops_after 74
    check emulator_answers 9020
    check emulator_answers 9020 --entrypoint ./gateway_main --hostname 0.0.0.0
    check emulator_answers 9020 ./gateway_main --hostname 0.0.0.0 --log_requests
    check emulator_answers 9020 --log_requests --enable_fault_injection \
        --disable_query_null_filtered_index_check --override_max_databases_per_instance=200
    check emulator_answers 9011 ./emulator_main --host_port 0.0.0.0:9011
    check emulator_answers 9010 --entrypoint ./emulator_main --host_port=0.0.0.0:9010
    [ "$FAILURES" -eq 0 ] || die "$FAILURES tests failed"
    say "all tests passed"
}

clean() {
    store rm --all >/dev/null
    rm -rf --one-file-system "${CACHE:?}"/tmp/*
}

# The script calls itself with this flag in the new network namespace.
if [ "${1:-}" = --test ]; then
    test_images
    exit
fi

[ $# -eq 1 ] || die "usage: images.sh PATH/TO/meridian"
[ -x "$1" ] || die "$1 is not an executable file"
[ "$(id -u)" -eq 0 ] || die "debootstrap and the network namespace need root; run this command as root"
umask 022
install_tools
mkdir -p "$CACHE/tmp"
exec 9>"$CACHE/lock"
flock --nonblock 9 || die "another run is using $CACHE"
clean
trap clean EXIT
build_images "$1"
unshare --net "$SELF" --test
