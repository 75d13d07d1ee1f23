#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Compares the microbenchmarks of planners and kernels with those of an older commit, using `mergewise ab`.
# Usage: bench/micro/compare_commits.sh [COMMIT]     (default: this branch a week ago). Leaves out/nightly/report.html.
# To accept a slowdown, give a commit's message the line "Accept-Slowdown: REASON". That commit is then the default.
set -euo pipefail
cd "$(dirname "$0")/../.."

old=${1:-$(git rev-list -1 --first-parent --before='1 week ago' HEAD)}
if [ -z "$old" ]; then
  echo "compare_commits: no commit is a week old: fetch the whole history, or name a commit" >&2
  exit 3
fi
if [ -z "${1:-}" ]; then
  accepted=$(git rev-list -1 --grep='^Accept-Slowdown:' "$old..HEAD")
  old=${accepted:-$old}
fi
echo "compare_commits: the base is $old; a commit with the line 'Accept-Slowdown: REASON' in its message replaces it"
OLD_TREE=$(mktemp -d)
trap 'rm -rf "$OLD_TREE"' EXIT
export OLD_TREE MERGEWISE_ONE_GPU_TARGET=ON
git archive "$old" | tar -x -C "$OLD_TREE"
ci/setup.sh
ci/build.sh release mergewise micro_planners micro_compressors
"$OLD_TREE/ci/build.sh" release micro_planners micro_compressors

benchmarks() {
  local bin=$1/build/release/bin options="--benchmark_min_time=0.1 --benchmark_out={out}"
  echo "$bin/micro_planners $options/planners.json --benchmark_filter='/467$' &&" \
    "$bin/micro_compressors $options/kernels.json --benchmark_filter='/compress/resnet50/avx2/threads:1/'"
}
build/release/bin/mergewise ab --base "$(benchmarks "\"\$OLD_TREE\"")" --new "$(benchmarks .)" \
  --out out/nightly --html out/nightly/report.html
