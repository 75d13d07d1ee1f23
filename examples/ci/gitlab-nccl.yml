# SPDX-License-Identifier: Apache-2.0
# Detects: a slower NCCL on the runner, after an update of NCCL or the driver, or a change of the NCCL_ variables.
# It needs all_reduce_perf of nccl-tests on PATH. Set GPUS to the runner's number of GPUs.
# To move the baseline, run the pipeline with the input `baseline` set to a commit's hash. Its newest measurement
# counts, so the pipeline's own commit accepts a slower driver.
# The history is a file on the runner, because GitLab's cache can be lost. Give the tag `bench` to only one runner.
# With a container executor, mount a volume for that file.
spec:
  inputs:
    baseline: {default: "", regex: "^[0-9a-f]*$", description: The commit that becomes the baseline}
---
speed:
  rules: [{if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH}]
  tags: [bench]
  resource_group: speed
  variables: {BASELINE: "$[[ inputs.baseline ]]", GPUS: "8"}
  artifacts: {paths: [history.html], reports: {junit: speed.xml}, when: always}
  script:
    - export MERGEWISE_HISTORY="$HOME/mergewise/$CI_PROJECT_ID.db"
    - result="out/$CI_JOB_ID" && failed= && mkdir -p "$result"
    - for run in 1 2 3; do all_reduce_perf -b 1K -e 1G -f 4 -g "$GPUS" > "out/$CI_JOB_ID/all_reduce-$run.log" || failed=--failed; done
    - mergewise history add "$result" $failed --label "$CI_COMMIT_SHORT_SHA" --date "$CI_COMMIT_TIMESTAMP"
    - test -z "$BASELINE" || mergewise history baseline --latest "$BASELINE"
    - mergewise history check --junit speed.xml --html history.html --repository "$CI_PROJECT_URL"
    # The check judges the newest commit, which need not be this one.
    - test -z "$failed"
