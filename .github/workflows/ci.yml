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
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cargo/registry
            ~/.cache/meridian
          key: gate-${{ hashFiles('Cargo.lock') }}-${{ github.sha }}
          restore-keys: gate-${{ hashFiles('Cargo.lock') }}-
      - run: .ci/run
