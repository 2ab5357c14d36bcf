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
    name: Node.js ${{ matrix.node }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        node: [20, 24]
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          # .ci/run builds earlier releases, and upgrades their clusters.
          fetch-depth: 0
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      # Node.js 20 comes with npm 10, whose `pack --ignore-scripts` runs `prepare`. That would rebuild dist during tests.
      - run: npm install --global npm@11
      # .ci/run installs the servers for the tests of S3, Redis and Traefik with it.
      - uses: mamba-org/setup-micromamba@v2
      # .ci/run downloads etcd and promtool with apt, but only root can refresh the package lists.
      - run: sudo apt-get update
      - run: .ci/run

  # The checks, and the tests that depend most on the system and on the version of Node.js.
  short:
    name: ${{ matrix.os }}, Node.js ${{ matrix.node }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        include:
          - { os: windows-2025, node: 22 }
          - { os: macos-15, node: 24, more: test/features }
          - { os: ubuntu-24.04, node: 26, more: test/features }
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - run: npm ci
      - run: npm run check
      - run: npm test -- test/unit/auto test/unit/cli test/unit/cluster test/unit/storage ${{ matrix.more }}
