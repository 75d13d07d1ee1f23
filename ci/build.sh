#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Configures and builds one preset of CMakePresets.json into build/PRESET; the program is build/PRESET/bin/mergewise.
# Usage: ci/build.sh [PRESET] [TARGET...]     (default: release, everything)
# With MERGEWISE_ONE_GPU_TARGET=ON, CUDA code is compiled for this machine alone instead of for all GPUs.
# With MERGEWISE_QUICK_BUILD=OFF, the code that no benchmark times is fully optimized too.
# With MERGEWISE_EDITED_ALONE=ON, a quick build compiles each .cpp file with uncommitted changes outside its unit, so that
# further edits compile only that file. The compiler then inlines differently: compare no times of such a build.
set -euo pipefail
cd "$(dirname "$0")/.."

preset=${1:-release}
if [ $# -gt 0 ]; then shift; fi
source ci/support/compiler.sh
if [ "$preset" = clang ]; then options+=(-DMERGEWISE_WERROR=ON); fi

# Prints the sources with uncommitted changes, as a CMake list. It has only the 12 that were saved last, because many
# sources compile faster together than alone.
edited_sources() {
  git rev-parse --quiet --verify HEAD >/dev/null 2>&1 || return 0
  {
    git --no-optional-locks diff -z --name-only --relative --diff-filter=d HEAD -- '*.cpp'
    git ls-files -z --others --exclude-standard -- '*.cpp'
  } | xargs -0 -r ls -td -- | sed -n 1,12p | paste -sd ';'
}
edited=''
if [ "${MERGEWISE_EDITED_ALONE:-OFF}" = ON ]; then edited=$(edited_sources); fi
options+=("-DMERGEWISE_EDITED_SOURCES=$edited")
targets=()
if [ $# -gt 0 ]; then targets=(--target "$@"); fi

log=$(mktemp)
trap 'rm -f "$log"' EXIT
configure() { cmake --preset "$preset" "${options[@]}" "$@" >"$log" 2>&1; }
# If the compiler has changed, CMake configures from scratch, but drops the rest of the preset, such as its sanitizers.
if ! configure || { grep -q 'require your cache to be deleted' "$log" && ! configure --fresh; }; then
  cat "$log" >&2
  echo "build: configuring $preset failed" >&2
  exit 1
fi
sed -n 's/^ *Building without/build: building without/p' "$log" >&2
sed -n 's/^-- Building for one/build: building for one/p' "$log"
echo "build: $preset -> build/$preset"
# Without a terminal Ninja prints a line for each step. One in ten seconds shows the progress, and hides no warning.
show_progress() {
  local line shown=-10
  while IFS= read -r line; do
    if ! [[ $line =~ ^\[([0-9]+)/([0-9]+)\]\  ]]; then
      echo "$line"
    elif [ $((SECONDS - shown)) -ge 10 ] && [[ $line != *"Re-checking globbed"* ]]; then
      shown=$SECONDS
      echo "build: $preset: step ${BASH_REMATCH[1]} of ${BASH_REMATCH[2]} after $SECONDS s"
    fi
  done
}
build() {
  if [ -t 1 ]; then
    cmake --build --preset "$preset" "${targets[@]}"
  else
    NINJA_STATUS='[%f/%t] ' cmake --build --preset "$preset" "${targets[@]}" | show_progress
  fi
}
if ! build; then
  echo "build: $preset failed" >&2
  exit 1
fi
