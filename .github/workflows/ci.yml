# Thin on purpose: every job is scripts of ci/, so that anyone reproduces it with the same command.
name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      options: --privileged # network namespaces of the emulated cluster
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - {name: lint, command: ci/lint.sh}
          - {name: cpu, command: ci/test.sh}
          - {name: gpu, command: ci/test.sh gpu}
          - {name: integration, command: ci/test.sh integration}
          - {name: asan, command: ci/test.sh asan}
          - {name: tsan, command: ci/test.sh tsan}
          # These two compile each source by itself.
          - {name: clang, command: ci/build.sh clang && ctest --preset clang}
          - {name: dev, command: ci/build.sh dev && ctest --preset dev}
    env:
      CCACHE_DIR: /var/cache/ccache
      CCACHE_MAXSIZE: 1G
    steps:
      - run: apt-get -qq update && apt-get -qq install -y --no-install-recommends ca-certificates git zstd
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/cache@5a3ec84eff668545956fd18022155c47e93e2684 # v4.2.3
        with:
          path: /var/cache/ccache
          key: ${{ matrix.name }}-${{ github.sha }}
          restore-keys: ${{ matrix.name }}-
      # The first tier must do with what it installs itself.
      - run: ci/setup.sh --tests
        if: matrix.name != 'cpu'
      - run: ${{ matrix.command }}

  demo:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
      - run: ci/demo.sh
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: quickstart
          path: out/quickstart
