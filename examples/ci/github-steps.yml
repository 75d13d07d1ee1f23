# SPDX-License-Identifier: Apache-2.0
# Detects: a push that makes a TRAINING STEP over 10 % slower, with github-action-benchmark in place of our statistics.
# The runner needs g++ 16, CMake 4.4 and what ci/setup.sh installs. Always use the same machine, since the action cannot tell two
# apart. It compares one mean with that of the last accepted run, which stays in the runner's home directory.
# To store the first baseline, or to accept a slower step, start the workflow by hand and tick `accept`.
on:
  push: {branches: [main]}
  workflow_dispatch:
    inputs:
      accept: {type: boolean, description: Make this run the baseline}
jobs:
  speed:
    runs-on: self-hosted
    env:
      MERGEWISE_ONE_GPU_TARGET: "ON"
      ACCEPT: ${{ inputs.accept }}
    steps:
      - uses: actions/checkout@v6
      # Without a baseline, the action would pass any time.
      - name: Fetch the baseline, and fail if it is lost
        run: |
          if [ "$ACCEPT" = true ]; then
            echo '{"entries": {}}' > baseline.json
          elif ! cp "$HOME/mergewise-steps/baseline.json" baseline.json; then
            echo "This runner has no baseline: start the workflow by hand, and tick accept." >&2
            exit 3
          fi
      # Do not add --benchmark_repetitions, because the action would take the rows _stddev and _cv for times.
      - name: Time the steps of the config ci, whose buckets are the same in every run
        run: |
          ci/build.sh release mergewise
          build/release/bin/mergewise_steps ci --benchmark_min_time=5 --benchmark_out=steps.json
      - uses: benchmark-action/github-action-benchmark@v1
        with:
          tool: googlecpp
          output-file-path: steps.json
          external-data-json-path: baseline.json
          alert-threshold: 110%
          fail-on-alert: true
          summary-always: true
      - name: Keep an accepted run as the baseline
        run: |
          if [ "$ACCEPT" = true ]; then install -D -m 644 baseline.json "$HOME/mergewise-steps/baseline.json"; fi
