# SPDX-License-Identifier: Apache-2.0
# Detects: a pull request that makes MERGEWISE'S CODE slower, such as its replay, its collectives or a strategy.
# Each side runs the binary that was built from it. The runner needs g++ 16, CMake 4.4 and what ci/setup.sh installs.
# The job runs the pull request's code on your own machine, so use it only in a private repository.
on: pull_request
jobs:
  speed:
    runs-on: self-hosted
    env:
      MERGEWISE_ONE_GPU_TARGET: "ON"
    steps:
      - {uses: actions/checkout@v6, with: {path: new, fetch-depth: 2}}
      # GitHub merges the pull request onto the newest commit of its target, but the event can name an older one.
      - name: Take the first parent of that merge as the base
        run: base=$(git -C new rev-parse --verify HEAD^1) && echo "BASE=$base" >> "$GITHUB_ENV"
      - {uses: actions/checkout@v6, with: {path: base, ref: "${{ env.BASE }}"}}
      - name: Build both sides
        run: |
          base/ci/build.sh release mergewise
          new/ci/build.sh release mergewise
      - name: Run both sides, and let the installed Mergewise judge them
        run: |
          mergewise ab --label-base "$BASE" --label-new "$GITHUB_SHA" --html ab.html \
            --base 'base/build/release/bin/mergewise run ci -o {out}' \
            --new 'new/build/release/bin/mergewise run ci -o {out}'
      - {uses: actions/upload-artifact@v6, if: always(), with: {path: ab.html}}
