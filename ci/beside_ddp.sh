#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs real DDP with its default buckets and those of find_buckets, interleaved with our replay of both, on emulated hosts with
# links of 1 Gbit/s. Prints the table of docs/results.md. Needs root, ci/setup.sh --tests and ci/build.sh; about 15 minutes.
#
# Usage: ci/beside_ddp.sh [TRACE [OPTION...]]
#
# TRACE has a model's layer times (default: traces/googlenet_k80.json of the published measurements, see
# docs/reference/published-data.md).
# OPTIONs are those of bench/tools/experiments/beside_ddp.py. HOSTS (4 8) and SLOWDOWNS (1 3) make the rows.
# With TUNE=1 it compares only the default and tune(), and reports the search's overhead; about 3 minutes a row.
# Each row's files stay in OUT (out/beside_ddp), in a directory of this run.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)

die() { echo "beside_ddp: $*" >&2; exit 2; }

trace=${1:-${MERGEWISE_REFERENCE:-$root/../shared/reference}/traces/googlenet_k80.json}
python=${MERGEWISE_NEW_TORCH_PYTHON:-$root/.venv-torch/bin/python}
[ -f "$trace" ] || die "there is no trace $trace: name one, or the published measurements in MERGEWISE_REFERENCE"
[ -x "$python" ] || die "there is no $python with PyTorch 2.11 or later: run ci/setup.sh --tests"
mkdir -p "${OUT:=$root/out/beside_ddp}"
run=$(mktemp -d "$OUT/$(date -u +%Y%m%dT%H%M%SZ).XXX")

if [ -n "${TUNE:-}" ]; then
  mode=(--tune)
  echo '| hosts | layer times | default, ms | tuned, ms | buckets | tuned / default | steps | search / default | search overhead |'
  echo '| ---: | --- | ---: | ---: | ---: | --- | ---: | ---: | ---: |'
else
  mode=()
  echo '| hosts | layer times | default, ms | found, ms | buckets | found / default | predicted, ms | replayed, ms |'
  echo '| ---: | --- | ---: | ---: | ---: | --- | --- | --- |'
fi
for hosts in ${HOSTS:-4 8}; do
  for slowdown in ${SLOWDOWNS:-1 3}; do
    directory=$run/$hosts-hosts-x$slowdown
    mkdir "$directory"
    if ! GLOO_SOCKET_IFNAME=eth0 OMP_NUM_THREADS=1 PYTHONPATH=$root/reports \
      "$root/ci/cluster.sh" "$hosts" 1gbit -- "$python" "$root/bench/tools/experiments/beside_ddp.py" "$trace" "$slowdown" "$directory" \
      "${mode[@]}" "${@:2}" >"$directory/log" 2>&1; then
      tail -n 20 "$directory/log" >&2
      echo "beside_ddp: the run on $hosts hosts failed; its output is in $directory/log" >&2
      exit 3
    fi
    cat "$directory/row.md"
  done
done
