# SPDX-License-Identifier: Apache-2.0
# A clone lacks other people's traces, nccl-tests logs, histories and published runs, so these jobs skip the tests that
# read them. CONTRIBUTING.md#tests-that-need-reference-data lists those tests.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  tests:
    name: ${{ matrix.part }}
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      # The emulated cluster needs network namespaces. Without an init process, orphans stay zombies.
      options: --privileged --init
    timeout-minutes: 60 # A part has 30 minutes, and its installation and an empty cache add to that.
    strategy:
      fail-fast: false
      matrix:
        part: [commands, kernels, contended, training, models, sequences, cuda_torch, newest_torch, asan_cli, asan_cli_rest, asan_slow, asan_extended, asan_diagnose, asan_rates, asan_long, fuzz, cuda12, nccl_versions, oldest, newest, arm, no_cuda, portable_wheel]
        # These parts have tests that need nvcc or NVTX.
        include:
          - {part: commands, wrapper: ci/with_cuda.sh}
          - {part: kernels, wrapper: ci/with_cuda.sh}
          - {part: contended, wrapper: ci/with_cuda.sh}
          - {part: oldest, wrapper: ci/with_cuda.sh}
    env:
      CCACHE_DIR: /var/cache/ccache
      CCACHE_MAXSIZE: 1G
    steps:
      - run: apt-get -qq update && apt-get -qq install -y --no-install-recommends ca-certificates git zstd
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: /var/cache/ccache
          key: nightly-${{ matrix.part }}-${{ github.run_id }}
          restore-keys: nightly-${{ matrix.part }}-
      # The portable wheel and the builds with nvcc take their compilers from conda-forge.
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - run: ${{ matrix.wrapper }} ci/test.sh ${{ matrix.part }}
      - uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        if: always() # A part that fails keeps what it compiled.
        with:
          path: /var/cache/ccache
          key: nightly-${{ matrix.part }}-${{ github.run_id }}

  # This job installs on real Arm cores, as somebody without root does on a GH200.
  aarch64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - run: ci/conda.sh build/env environment.yml ci/environment-cuda.yml -- pip install -C cmake.define.MERGEWISE_CUDA=ON .
      - run: ci/conda.sh build/env -- mergewise selftest

  micro:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          fetch-depth: 0
      - run: bench/micro/compare_commits.sh
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        if: always()
        with:
          name: nightly
          path: out/nightly
