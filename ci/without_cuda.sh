#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs a command in the checkout as on a machine without the CUDA toolkit. A mount namespace of its own hides the toolkit,
# and shows build/without-cuda as build/release. Nothing changes for other processes.
# Usage: ci/without_cuda.sh COMMAND...     such as: ci/without_cuda.sh ci/test.sh
set -euo pipefail
cd "$(dirname "$0")/.."

die() { echo "without_cuda: $*" >&2; exit 1; }

[ $# -gt 0 ] || die "usage: ci/without_cuda.sh COMMAND..."
if [ "$1" != --inside ]; then
  namespace=(unshare --mount --propagation private)
  if [ "$(id -u)" -ne 0 ]; then namespace+=(--map-root-user); fi
  "${namespace[@]}" true || die "cannot create a mount namespace: run this as root, or allow user namespaces"
  exec "${namespace[@]}" ci/without_cuda.sh --inside "$@"
fi
shift

for toolkit in /usr/local/cuda* /opt/cuda; do
  if [ -d "$toolkit" ]; then mount -t tmpfs hidden "$toolkit"; fi
done
# A script on PATH may wrap the nvcc that is now hidden.
while nvcc=$(type -P nvcc) && [ -x "$nvcc" ]; do mount --bind /dev/null "$nvcc"; done
mkdir -p build/release build/without-cuda
mount --bind build/without-cuda build/release
unset CUDACXX CUDA_HOME CUDA_PATH CUDAToolkit_ROOT

# A toolkit in another place, such as among the system's headers, would make this an ordinary build.
source ci/support/compiler.sh
# NVTX is left out too, as in a plain CMake build.
cmake --preset release "${options[@]}" -DMERGEWISE_NVTX_INCLUDE=OFF >/dev/null || die "configuring without the toolkit failed"
found=$(sed -nE 's/^MERGEWISE_(NVCC|NCCL|(CUDA|NCCL|CUPTI)_HEADERS):[A-Z]+=\//\//p' build/release/CMakeCache.txt)
if [ -n "$found" ]; then
  rm build/release/CMakeCache.txt
  die "the build still finds ${found//$'\n'/, }: run this where CUDA is installed only in /usr/local/cuda"
fi
exec "$@"
