name: Explore

# The complete search: weekly, or by hand. It never decides whether a change lands.
on:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  explore:
    name: ${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        part: [suites, simulate, torture, prove, apps, soak]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The upgrade experiment builds earlier releases.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      # It installs node.exe for the experiment on Windows, and servers for the tests.
      - if: matrix.part == 'apps' || matrix.part == 'suites'
        uses: mamba-org/setup-micromamba@v3
      - run: sudo apt-get update
      - run: npm ci
      # Only root can mount disks and install Wine.
      - run: sudo env "PATH=$PATH" .ci/explore ${{ matrix.part }}

  # A minor release of a framework can break an adapter.
  newest:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      # It installs SeaweedFS and Redis for the tests.
      - uses: mamba-org/setup-micromamba@v3
      - run: npm ci
      - run: .ci/newest
