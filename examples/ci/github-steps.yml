# SPDX-License-Identifier: Apache-2.0
# Detects: a push that makes a TRAINING STEP over 10 % slower, with github-action-benchmark in place of our statistics.
# The runner needs the packages that ci/setup.sh installs. Always use the same machine, since the action cannot tell two
# apart. It compares one mean with that of the last green push, so it misses a loss that comes in small parts.
on: {push: {branches: [main]}}
jobs:
  speed:
    runs-on: self-hosted
    env:
      MERGEWISE_ONE_GPU_TARGET: "ON"
    steps:
      - uses: actions/checkout@v6
      # Do not add --benchmark_repetitions, because the action would take the rows _stddev and _cv for times.
      - name: Time the steps of the config ci, whose buckets are the same in every run
        run: |
          ci/build.sh release mergewise
          build/release/bin/mergewise_steps ci --benchmark_min_time=5 --benchmark_out=steps.json
      # A cache is saved only by a job that passes, so a slow push never becomes the baseline.
      - uses: actions/cache@v4
        with: {path: steps-history, key: "steps-${{ github.run_id }}", restore-keys: steps-}
      - uses: benchmark-action/github-action-benchmark@v1
        with:
          tool: googlecpp
          output-file-path: steps.json
          external-data-json-path: steps-history/data.json
          alert-threshold: 110%
          fail-on-alert: true
          summary-always: true
