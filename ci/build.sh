#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Configures and builds one preset of CMakePresets.json into build/PRESET; the program is build/PRESET/bin/mergewise.
# Usage: ci/build.sh [PRESET] [TARGET...]     (default: release, everything)
# With MERGEWISE_ONE_GPU_TARGET=ON, CUDA code is compiled for this machine alone instead of for all GPUs.
set -euo pipefail
cd "$(dirname "$0")/.."

preset=${1:-release}
if [ $# -gt 0 ]; then shift; fi
options=("-DMERGEWISE_ONE_GPU_TARGET=${MERGEWISE_ONE_GPU_TARGET:-OFF}")
# Warnings are errors with the compilers we build with every day; a newer one may well warn of more.
case "$("${CXX:-c++}" -dumpversion 2>/dev/null)" in
  12 | 14.0.*) ;; # g++ 12, clang 14
  *) [ "$preset" = clang ] || options+=(-DMERGEWISE_WERROR=OFF) ;;
esac
# What was compiled before, in whatever folder, need not be compiled again.
if command -v ccache >/dev/null; then
  export CMAKE_CXX_COMPILER_LAUNCHER=ccache CMAKE_CUDA_COMPILER_LAUNCHER=ccache CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1
  export CCACHE_SLOPPINESS=pch_defines,time_macros # or it keeps nothing that uses a precompiled header
fi
# Compilers are a tenth faster with their heap in huge pages.
export GLIBC_TUNABLES=${GLIBC_TUNABLES:-glibc.malloc.hugetlb=1}
targets=()
if [ $# -gt 0 ]; then targets=(--target "$@"); fi

log=$(mktemp)
trap 'rm -f "$log"' EXIT
configure() { cmake --preset "$preset" "${options[@]}" "$@" >"$log" 2>&1; }
# In a folder of another compiler CMake starts anew, but without the rest of the preset, such as its sanitizers.
if ! configure || { grep -q 'require your cache to be deleted' "$log" && ! configure --fresh; }; then
  cat "$log" >&2
  echo "build: configuring $preset failed" >&2
  exit 1
fi
grep -A 2 'or later is needed' "$log" >&2 || true
echo "build: $preset -> build/$preset"
quiet=()
if ! [ -t 1 ]; then quiet=(-- --quiet); fi
if ! cmake --build --preset "$preset" "${targets[@]}" "${quiet[@]}"; then
  echo "build: $preset failed" >&2
  exit 1
fi
