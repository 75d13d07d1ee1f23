#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs a command in the checkout with a release build that has the emulated GPU and NVTX, or fails. Their tests would
# otherwise be skipped. Where there is no nvcc, it installs CUDA 12 below build/ with micromamba, mamba or conda.
# Usage: ci/with_cuda.sh COMMAND...     such as: ci/with_cuda.sh ci/test.sh gpu
set -euo pipefail
cd "$(dirname "$0")/.."

die() { echo "with_cuda: $*" >&2; exit 1; }

[ $# -gt 0 ] || die "usage: ci/with_cuda.sh COMMAND..."
ci/setup.sh --packages-only --tests
if [ -z "${CUDACXX:-}" ] && ! nvcc --version >/dev/null 2>&1 && ! [ -x /usr/local/cuda/bin/nvcc ]; then
  ci/conda.sh build/cuda12-env ci/environment-cuda.yml
  # The environment comes last, so that the system's compiler and libraries build everything else.
  export PATH=$PATH:$PWD/build/cuda12-env/bin CUDACXX=$PWD/build/cuda12-env/bin/nvcc
  # The directory of conda-forge's NCCL also has other libraries, which would replace the system's.
  export NCCL_HOME=$PWD/build/nccl/nvidia/nccl
  if ! [ -e "$NCCL_HOME/lib/libnccl.so.2" ]; then
    ci/setup.sh --cpu-tests
    .venv/bin/python -m pip install -q --no-deps --target build/nccl nvidia-nccl-cu12==2.28.9
  fi
fi

source ci/support/compiler.sh
cmake --preset release "${options[@]}" >/dev/null || die "configuring with the toolkit failed"
for target in mergewise_gpu_emulated nvtx_recorder; do
  ninja -C build/release -t query "$target" >/dev/null 2>&1 ||
    die "build/release has no $target, which needs nvcc, NCCL and NVTX: see what \`cmake --preset release\` leaves out"
done
exec "$@"
