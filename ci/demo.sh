#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# From a clone to a report: installs what is missing, builds, measures configs/demo.yaml with 2 ranks on this machine.
# Leaves result.json, trace.json and report.html in out/demo. The binary is for CPUs; `ci/build.sh release mergewise` adds GPUs.
set -euo pipefail
cd "$(dirname "$0")/.."

out=out/demo
echo "demo: this compiles Mergewise and measures which merge strategy overlaps best. The first time takes about 10 minutes on two cores."
ci/setup.sh --describe
ci/setup.sh --packages-only
source ci/support/background.sh
# The first import lets matplotlib index the fonts.
alongside python bash -c 'ci/setup.sh && .venv/bin/python -c "import mergewise_report.page"'
# The second target has the CPU's kernels for the examples. GPU code of an earlier build must stay in step with the binary.
targets=(mergewise_program mergewise_compress)
if [ -e build/release/lib/mergewise_gpu.so ] || [ -e build/release/lib/libmergewise_compress_cuda.so ]; then
  targets=(mergewise)
fi
MERGEWISE_ONE_GPU_TARGET=ON ci/build.sh release "${targets[@]}"
await python
MERGEWISE_REPORT=on build/release/bin/mergewise run demo --out "$PWD/$out"
# `mergewise` succeeds even if the report fails, but the report is the point of the demo.
test -s "$out/report.html"
