# syntax=docker/dockerfile:1
# The meridian program in a small image: `docker build -t meridian .`
#
# The first build compiles RocksDB and the crates with all optimisations; the caches below make later
# ones short. `--build-arg PROFILE=quick` takes a third of that, and is good enough to try things.

FROM rust:1.100-bookworm AS build
# bindgen reads RocksDB's header through libclang.
RUN apt-get update \
    && apt-get install -y --no-install-recommends libclang-dev \
    && rm -rf /var/lib/apt/lists/*
# Debian 12 has GCC 12. A binary that is built here runs on Debian 12 and later.
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY scripts/conda.sh scripts/install-gcc.sh /opt/scripts/
RUN MERIDIAN_CACHE=/opt /opt/scripts/install-gcc.sh /usr/local/bin
WORKDIR /source
COPY . .
ARG PROFILE=release
ENV MERIDIAN_CACHE=/cache
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/cache \
    --mount=type=cache,target=/source/target \
    make release PROFILE="$PROFILE" \
    && cp "target/$PROFILE/meridian" /usr/local/bin/meridian \
    && strip /usr/local/bin/meridian

# Issues and renews the certificates of compose.yaml. The other images need no openssl.
FROM debian:bookworm-slim AS certificates
RUN apt-get update \
    && apt-get install -y --no-install-recommends openssl ca-certificates \
    && rm -rf /var/lib/apt/lists/*
COPY scripts/certificates.sh deploy/compose-certificates.sh /usr/local/bin/
ENTRYPOINT ["/usr/local/bin/certificates.sh"]

FROM debian:bookworm-slim AS program
# This user owns the data folder and nothing else.
RUN groupadd --system --gid 10001 meridian \
    && useradd --system --uid 10001 --gid meridian --no-create-home --home-dir /var/lib/meridian meridian \
    && install -d -o meridian -g meridian -m 0700 /var/lib/meridian
# Backups to S3 verify their service with these authorities.
COPY --from=certificates /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /usr/local/bin/meridian /usr/local/bin/meridian
# A number, because Kubernetes cannot check `runAsNonRoot` against a name.
USER 10001:10001

# Replaces the image of Cloud Spanner's emulator, with the same ports, log line, commands and flags:
# `docker build --target emulator -t spanner-emulator .`
FROM program AS emulator
# Google's image has its two programs in the working directory, which is /.
COPY deploy/emulator.sh /gateway_main
COPY deploy/emulator.sh /emulator_main
WORKDIR /
# 9010: gRPC and JSON. 9020: the same, for tools that expect JSON there.
EXPOSE 9010 9020
ENTRYPOINT ["/gateway_main"]

FROM program
COPY deploy/healthcheck.sh /usr/local/bin/meridian-healthcheck
COPY deploy/supervise.sh /usr/local/bin/meridian-supervise
WORKDIR /var/lib/meridian
VOLUME /var/lib/meridian
# Flags and the environment of `docker run` override these defaults. Without certificates or
# --insecure, the server refuses to listen on these addresses.
ENV MERIDIAN_DATA=/var/lib/meridian/data \
    MERIDIAN_LISTEN=0.0.0.0:7100 \
    MERIDIAN_HTTP=0.0.0.0:8100
# 7100: nodes and clients. 8100: /metrics, /healthz, /readyz.
# 9010: the Cloud Spanner API, with MERIDIAN_SPANNER_LISTEN=0.0.0.0:9010.
EXPOSE 7100 8100 9010
# SIGTERM hands leaderships over first; `docker stop -t` must leave more time than --drain-seconds.
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=4s --start-period=30s --retries=3 CMD ["meridian-healthcheck"]
ENTRYPOINT ["meridian"]
CMD ["server"]
