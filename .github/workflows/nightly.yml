name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          # `make upgrade` builds the previous release.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      # The images and some tests of disks need root.
      - run: sudo --preserve-env env "PATH=$PATH" make full
