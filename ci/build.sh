#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Configures and builds one preset of CMakePresets.json into build/PRESET; the program is build/PRESET/bin/mergewise.
# Usage: ci/build.sh [PRESET] [TARGET...]     (default: release, everything)
# With MERGEWISE_ONE_GPU_TARGET=ON, CUDA code is compiled for this machine alone instead of for all GPUs.
set -euo pipefail
cd "$(dirname "$0")/.."

preset=${1:-release}
if [ $# -gt 0 ]; then shift; fi
source ci/compiler.sh
if [ "$preset" = clang ]; then options+=(-DMERGEWISE_WERROR=ON); fi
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
