name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      # A runner has 14 GB of disk, and a repository 10 GB of cache. So the cache has only what is
      # downloaded, and the build keeps no incremental data.
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cargo/registry
            ~/.cache/meridian/*
            !~/.cache/meridian/build
          key: gate-${{ hashFiles('Cargo.lock', 'scripts/*.sh', 'tests/clients/**') }}
          restore-keys: gate-
      - run: .ci/run
        env:
          CARGO_INCREMENTAL: 0
