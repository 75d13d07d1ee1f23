# SPDX-License-Identifier: Apache-2.0
# A clone lacks other people's traces, nccl-tests logs, histories and published runs, so these jobs skip the tests that
# read them. CONTRIBUTING.md#tests-that-need-reference-data lists those tests.
name: nightly
on:
  schedule:
    - cron: "17 2 * * 1-6"
    - cron: "17 2 * * 0" # The weekly run also repeats the jobs that test the newest dependencies.
  workflow_dispatch:
permissions:
  contents: read

jobs:
  # A job that has passed on this commit is left out. A run that is started by hand has all jobs.
  due:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    permissions:
      checks: read
      contents: read
    outputs:
      jobs: ${{ steps.choose.outputs.jobs }}
      passed_parts: ${{ steps.choose.outputs.passed_parts }}
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - id: choose
        env:
          GH_TOKEN: ${{ github.token }}
          WEEKLY: ${{ github.event.schedule == '17 2 * * 0' && '--weekly' || '' }}
        run: |
          if [ "$GITHUB_EVENT_NAME" = schedule ]; then
            gh api --paginate "repos/$GITHUB_REPOSITORY/commits/$GITHUB_SHA/check-runs?filter=all&per_page=100" \
              --jq '.check_runs[] | [.completed_at, .conclusion, .name] | @tsv'
          fi >"$RUNNER_TEMP/checks"
          python3 ci/support/due_jobs.py $WEEKLY <"$RUNNER_TEMP/checks" >>"$GITHUB_OUTPUT"

  tests:
    needs: due
    if: contains(fromJSON(needs.due.outputs.jobs), 'tests')
    name: ${{ matrix.part }}
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      # The emulated cluster needs network namespaces. Without an init process, orphans stay zombies.
      options: --privileged --init
    timeout-minutes: 150 # The longest parts take about an hour. Their installation and an empty cache add to that.
    strategy:
      fail-fast: false
      matrix:
        part: [commands, kernels, contended, training, models, sequences, cuda_torch, newest_torch, asan_cli, asan_cli_rest, asan_slow, asan_extended, asan_diagnose, asan_rates, asan_long, fuzz, cuda12, nccl_versions, newest, arm, no_cuda, portable_wheel]
        exclude: ${{ fromJSON(needs.due.outputs.passed_parts) }}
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
      - uses: ./.github/actions/toolchain
      # These parts need nvcc or NVTX. An `include` of the matrix would bring them back after they were excluded.
      - run: |
          case ${{ matrix.part }} in
            commands | kernels | contended | nccl_versions) ci/with_cuda.sh ci/test.sh ${{ matrix.part }} ;;
            *) ci/test.sh ${{ matrix.part }} ;;
          esac
      - uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        if: always() # A part that fails keeps what it compiled.
        with:
          path: /var/cache/ccache
          key: nightly-${{ matrix.part }}-${{ github.run_id }}

  # This job installs on real Arm cores, as somebody without root does on a GH200.
  aarch64:
    needs: due
    if: contains(fromJSON(needs.due.outputs.jobs), 'aarch64')
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - run: ci/conda.sh build/env-cuda ci/environment-cuda.yml
      - run: ci/conda.sh build/env environment.yml -- pip install -C cmake.define.MERGEWISE_CUDA=ON .
      - run: ci/conda.sh build/env -- mergewise selftest

  # A commit whose message has a line "Accept-Slowdown: REASON" becomes the base of this comparison.
  micro:
    needs: due
    if: contains(fromJSON(needs.due.outputs.jobs), 'micro')
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          fetch-depth: 0
      - uses: ./.github/actions/toolchain
      - run: bench/micro/compare_commits.sh
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        if: always()
        with:
          name: nightly
          path: out/nightly

  # This is the recipe examples/ci/github-code.yml, with the last accepted commit as its base.
  speed:
    needs: due
    if: contains(fromJSON(needs.due.outputs.jobs), 'speed')
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    env:
      MERGEWISE_ONE_GPU_TARGET: "ON"
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          path: new
          fetch-depth: 0
      - name: Take the last accepted commit as the base
        run: base=$(new/ci/support/accepted_commit.sh) && echo "BASE=$base" >> "$GITHUB_ENV"
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          path: base
          ref: ${{ env.BASE }}
      - uses: ./new/.github/actions/toolchain
      - name: Let the new side serve as the installed Mergewise
        run: new/ci/setup.sh && echo "$PWD/new/build/release/bin" >> "$GITHUB_PATH"
      - name: Build both sides
        run: |
          base/ci/build.sh release mergewise
          new/ci/build.sh release mergewise
      - name: Run both sides, and let the installed Mergewise judge them
        run: |
          mergewise ab --label-base "$BASE" --label-new "$GITHUB_SHA" --html ab.html \
            --base 'base/build/release/bin/mergewise run ci -o {out}' \
            --new 'new/build/release/bin/mergewise run ci -o {out}'
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        if: always()
        with:
          name: speed
          path: ab.html
