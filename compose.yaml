# Three nodes in three zones on this machine, with TLS and a load balancer:
#
#   docker compose up --build -d         and: docker compose ps, until the nodes are healthy
#   docker compose run --rm sql          a prompt
#   docker compose down                  stops them; with -v it deletes the data as well
#
# A client on the host needs a copy of the client certificate, which is valid for a year:
#
#   docker compose cp certificates:/issued/operator/. ./certificates
#   meridian sql --connect 127.0.0.1:7101 --tls-ca certificates/ca.crt \
#       --tls-cert certificates/operator.crt --tls-key certificates/operator.key
#
# The Cloud Spanner API is at localhost:9010 for the host, and at meridian:9010 for other services.
#
# The nodes share the host's clock, and agree on its reading through /dev/shm (ipc: host). So
# `--clock local` is correct here. On several hosts it is not, and the authority's key must not be
# beside the servers.

x-node: &node
  image: meridian
  pull_policy: never
  ipc: host
  network_mode: service:meridian
  # Restarts the server after a crash. Docker's `restart` would also do so after exit codes 2 and 74.
  entrypoint: [meridian-supervise, meridian, server]
  restart: "no"
  # More than --drain-seconds.
  stop_grace_period: 30s
  depends_on:
    meridian: {condition: service_started}
    certificates: {condition: service_healthy}

x-settings: &settings
  MERIDIAN_CLOCK: local
  MERIDIAN_TLS_CA: /certificates/ca.crt
  MERIDIAN_JOIN: 127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103

services:
  # Holds the network that the nodes share. Clients use the addresses that the nodes advertise, and
  # so 127.0.0.1:7101 must mean n1 both in the containers and on the host.
  meridian:
    image: meridian-certificates
    pull_policy: never
    entrypoint: [sleep, infinity]
    user: "10001"
    init: true
    ports:
      - 127.0.0.1:7101-7103:7101-7103
      - 127.0.0.1:8101-8103:8101-8103
      - 127.0.0.1:9010:9010

  # Only this container has the authority's key. It renews all certificates once a day.
  certificates:
    image: meridian-certificates
    build: {context: ., target: certificates}
    pull_policy: build
    entrypoint: [compose-certificates.sh]
    restart: on-failure
    network_mode: none
    healthcheck:
      test: [CMD, test, -e, /run/issued]
      interval: 5s
      start_period: 30s
    volumes:
      - certificates:/authority
      - n1-key:/issued/n1
      - n2-key:/issued/n2
      - n3-key:/issued/n3
      - operator-key:/issued/operator

  n1:
    <<: *node
    # One service builds the image for all.
    build: .
    pull_policy: build
    environment:
      <<: *settings
      MERIDIAN_NODE: "1"
      MERIDIAN_ZONE: a
      MERIDIAN_LISTEN: 0.0.0.0:7101
      MERIDIAN_ADVERTISE: 127.0.0.1:7101
      MERIDIAN_HTTP: 0.0.0.0:8101
      MERIDIAN_SPANNER_LISTEN: 0.0.0.0:9011
      MERIDIAN_TLS_CERT: /certificates/n1.crt
      MERIDIAN_TLS_KEY: /certificates/n1.key
      # Applies only while the volume n1 is empty. If only that volume is lost, remove this line and
      # replace the node. Otherwise n1 founds another universe when no other node answers.
      MERIDIAN_INIT: "true"
    volumes: ["n1:/var/lib/meridian", "n1-key:/certificates:ro"]

  n2:
    <<: *node
    environment:
      <<: *settings
      MERIDIAN_NODE: "2"
      MERIDIAN_ZONE: b
      MERIDIAN_LISTEN: 0.0.0.0:7102
      MERIDIAN_ADVERTISE: 127.0.0.1:7102
      MERIDIAN_HTTP: 0.0.0.0:8102
      MERIDIAN_SPANNER_LISTEN: 0.0.0.0:9012
      MERIDIAN_TLS_CERT: /certificates/n2.crt
      MERIDIAN_TLS_KEY: /certificates/n2.key
    volumes: ["n2:/var/lib/meridian", "n2-key:/certificates:ro"]

  n3:
    <<: *node
    environment:
      <<: *settings
      MERIDIAN_NODE: "3"
      MERIDIAN_ZONE: c
      MERIDIAN_LISTEN: 0.0.0.0:7103
      MERIDIAN_ADVERTISE: 127.0.0.1:7103
      MERIDIAN_HTTP: 0.0.0.0:8103
      MERIDIAN_SPANNER_LISTEN: 0.0.0.0:9013
      MERIDIAN_TLS_CERT: /certificates/n3.crt
      MERIDIAN_TLS_KEY: /certificates/n3.key
    volumes: ["n3:/var/lib/meridian", "n3-key:/certificates:ro"]

  balancer:
    image: haproxy:lts
    command: [haproxy, -db, -f, /etc/meridian/haproxy.cfg]
    restart: on-failure
    # The image's own signal would wait until all clients have disconnected.
    stop_signal: SIGTERM
    network_mode: service:meridian
    environment:
      MERIDIAN_BALANCER: 0.0.0.0:9010
    volumes: ["./deploy/haproxy.cfg:/etc/meridian/haproxy.cfg:ro"]

  sql:
    image: meridian
    pull_policy: never
    profiles: [tools]
    ipc: host
    network_mode: service:meridian
    entrypoint:
      - meridian
      - sql
      - --connect=127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103
      - --tls-cert=/certificates/operator.crt
      - --tls-key=/certificates/operator.key
      - --tls-ca=/certificates/ca.crt
    stdin_open: true
    tty: true
    volumes: ["operator-key:/certificates:ro"]
    healthcheck:
      disable: true

volumes:
  certificates:
  n1:
  n2:
  n3:
  n1-key:
  n2-key:
  n3-key:
  operator-key:
