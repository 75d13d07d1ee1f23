# Thin on purpose: every job is scripts of ci/, so that anyone reproduces it with the same command.
# A clone lacks other people's traces, nccl-tests logs, histories and published runs, so these jobs skip the tests that
# read them. CONTRIBUTING.md#tests-that-need-reference-data lists those tests.
name: ci
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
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
      # The emulated cluster needs network namespaces. Without an init process, orphans stay zombies.
      options: --privileged --init
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        include:
          - {name: lint, command: ci/with_cuda.sh ci/lint.sh} # This includes the part `headers`.
          - {name: cpu, command: ci/test.sh}
          # This job repeats the first tier for the tests of NVTX, and checks the gate's list.
          - {name: cpu with CUDA, command: ci/with_cuda.sh ci/test.sh cpu sample}
          - {name: slow, command: ci/test.sh slow}
          - {name: emulated GPU, command: ci/with_cuda.sh ci/test.sh gpu}
          - {name: cuda12, command: ci/test.sh cuda12}
          - {name: integration, command: ci/test.sh integration}
          - {name: asan, command: ci/test.sh asan}
          - {name: tsan, command: ci/test.sh tsan}
          # These two compile each source by itself, and do not optimize.
          - {name: clang, command: ci/build.sh clang && ctest --preset clang -j "$(nproc)" -LE nightly}
          - {name: dev, command: ci/build.sh dev && ctest --preset dev -j "$(nproc)" -LE nightly}
    env:
      CCACHE_DIR: /var/cache/ccache
      CCACHE_MAXSIZE: 1G
    steps:
      - run: apt-get -qq update && apt-get -qq install -y --no-install-recommends ca-certificates git zstd
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: /var/cache/ccache
          key: ${{ matrix.name }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: ${{ matrix.name }}-
      - uses: ./.github/actions/toolchain
      # The first tier must do with what it installs itself.
      - run: ci/setup.sh --tests
        if: matrix.name != 'cpu'
      - run: ${{ matrix.command }}
      - uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        if: always() # A job that fails keeps what it compiled.
        with:
          path: /var/cache/ccache
          key: ${{ matrix.name }}-${{ github.run_id }}-${{ github.run_attempt }}

  demo:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - uses: ./.github/actions/toolchain
      - run: ci/demo.sh
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        with:
          name: demo
          path: out/demo
