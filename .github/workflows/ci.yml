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
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # .ci/run builds earlier releases, and upgrades their clusters.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      # .ci/run installs the servers for the tests of S3, Redis and Traefik with it.
      - uses: mamba-org/setup-micromamba@v3
      # .ci/run downloads etcd and promtool with apt, but only root can refresh the package lists.
      - run: sudo apt-get update
      - run: .ci/run

  # The checks, and the tests that depend most on the system.
  short:
    name: ${{ matrix.os }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        include:
          - { os: windows-2025 }
          - { os: macos-15, more: test/features }
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npm run check
      - run: npm test -- test/unit/auto test/unit/cli test/unit/cluster test/unit/storage ${{ matrix.more }}
