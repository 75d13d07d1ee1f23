#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Makes the wheel of the distribution `mergewise`: the program, its libraries, configs and manual, and the Python
# packages. With --portable it is built in the conda environment build/portable-env, for glibc 2.28 (docs/install.md).
# Usage: ci/wheel.sh [--portable [--no-gpu]] [DIRECTORY]     (default: out)
# All code is fully optimized. MERGEWISE_QUICK_BUILD=ON gives the quick build of ci/build.sh, except with --portable.
set -euo pipefail

die() { echo "wheel: $*" >&2; exit 1; }

portable=no gpu=ON
if [ "${1:-}" = --portable ]; then
  portable=yes
  shift
  if [ "${1:-}" = --no-gpu ]; then gpu=OFF; shift; fi
fi
[[ $# -le 1 && "${1:-}" != -* ]] || die "usage: ci/wheel.sh [--portable [--no-gpu]] [DIRECTORY]"
directory=$(realpath -m "${1:-$(dirname "$0")/../out}")
cd "$(dirname "$0")/.."
environment=$PWD/build/portable-env

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
if [ "$portable" = yes ]; then
  ci/conda.sh --portable "$environment" environment.yml
  if [ "$gpu" = ON ]; then ci/conda.sh --portable "$environment-cuda" ci/environment-cuda.yml; fi
  # Flags from outside, such as -march=native, would make the wheel depend on this machine.
  unset CFLAGS CXXFLAGS CPPFLAGS LDFLAGS CPATH CPLUS_INCLUDE_PATH LIBRARY_PATH LD_LIBRARY_PATH CMAKE_ARGS NCCL_HOME CUDAHOSTCXX
  PATH=$environment/bin:$PATH source ci/support/compiler.sh
  options=("-DMERGEWISE_CUDA=$gpu" -DMERGEWISE_CUDA_RPATH=OFF -DMERGEWISE_ONE_GPU_TARGET=OFF -DMERGEWISE_QUICK_BUILD=OFF)
  export MERGEWISE_REQUIRE_LICENSES=1
  build=build/portable python=(ci/conda.sh "$environment" -- python)
else
  [ -x .venv/bin/python ] || ci/setup.sh
  MERGEWISE_QUICK_BUILD=${MERGEWISE_QUICK_BUILD:-OFF} source ci/support/compiler.sh
  build=build/wheel python=(.venv/bin/python)
fi

echo "wheel: building in $build; a first build takes some minutes"
"${python[@]}" -m pip --quiet --disable-pip-version-check wheel --no-deps --wheel-dir "$scratch" \
  "--config-settings=build-dir=$build" "${options[@]/#-D/--config-settings=cmake.define.}" .
wheel=$(basename "$scratch"/*.whl)

if [ "$portable" = yes ]; then
  [ -x "$environment/bin/twine" ] || "${python[@]}" -m pip --quiet install 'auditwheel>=6.8' 'twine>=6.1'
  audit=$("${python[@]}" -m auditwheel show --json "$scratch/$wheel")
  [[ "$audit" =~ \"overall_tag\":\ \"manylinux_2_(17|2[0-8])_ ]] ||
    die "expected a wheel for manylinux_2_28, but auditwheel reports: $audit"
  "${python[@]}" -m twine --no-color check --strict "$scratch/$wheel"
  if [ "$gpu" = ON ]; then
    contents=$("${python[@]}" -m zipfile --list "$scratch/$wheel")
    for module in mergewise_gpu.so mergewise_cupti.so libmergewise_compress.so libmergewise_compress_cuda.so; do
      [[ "$contents" == *"/$module"* ]] || die "the wheel lacks $module: remove build/portable* and build again"
    done
  fi
fi
install -D -m 644 -t "$directory" "$scratch/$wheel"
echo "wheel: $directory/$wheel"
