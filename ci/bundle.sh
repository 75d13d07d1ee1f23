#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Makes a directory, or an archive of it, that runs on other machines (docs/install.md). It holds the binary, its libraries,
# the configs, the Python packages, and the tests that ci/gpu_check.sh runs. The script builds what is not built yet.
# Usage: ci/bundle.sh [--max-mib N] [DIRECTORY|FILE.tar.gz]     (default: out/mergewise.tar.gz)
# With --max-mib, a bundle of more than N MiB unpacked is an error, and nothing is written.
# MERGEWISE_ONE_GPU_TARGET=ON builds a smaller bundle, with kernels only for this machine's GPU, or else with PTX for the
# A100 and later. All code is fully optimized, unless MERGEWISE_QUICK_BUILD=ON is set.
set -euo pipefail

die() { echo "bundle: $*" >&2; exit 1; }

max_mib=
if [ "${1:-}" = --max-mib ]; then
  [[ ${2:-} =~ ^[1-9][0-9]{0,8}$ ]] || die "--max-mib expects a whole number of MiB, such as 60"
  max_mib=$2
  shift 2
fi
[[ $# -le 1 && ${1:-} != -* ]] || die "usage: ci/bundle.sh [--max-mib N] [DIRECTORY|FILE.tar.gz]"
target=$(realpath -m "${1:-$(dirname "$0")/../out/mergewise.tar.gz}")
cd "$(dirname "$0")/.."
command -v patchelf >/dev/null || die "there is no patchelf: run ci/setup.sh"
[ -x .venv/bin/python ] || die "there is no .venv: run ci/setup.sh"
if [[ "$target" != *.tar.gz ]] && [ -e "$target" ]; then die "$target exists already: remove it, or name another"; fi

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
bundle=$scratch/mergewise

MERGEWISE_QUICK_BUILD=${MERGEWISE_QUICK_BUILD:-OFF} ci/build.sh release mergewise gpu_checks
for component in Unspecified gpu_checks bundle; do
  cmake --install build/release --prefix "$bundle" --strip --component "$component" >/dev/null
done
ci/packaging/copy_libraries.sh "$bundle" "$(sed -n 's/^BLAS_openblas_LIBRARY:FILEPATH=//p' build/release/CMakeCache.txt)"

# The bundle has the binary, so its wheel has only the Python packages.
SKBUILD_WHEEL_CMAKE=false .venv/bin/python -m pip --quiet wheel --no-deps --wheel-dir "$bundle" .

size=$(du --summarize --apparent-size --block-size=1M "$bundle" | cut -f 1)
if [ -n "$max_mib" ] && [ "$size" -gt "$max_mib" ]; then
  largest=$(find "$bundle" -type f -printf '%s %P\n' | sort -rn | sed -n '1,3s/^[0-9]* //p' | xargs)
  die "it has $size MiB, expected at most $max_mib: raise --max-mib, or set MERGEWISE_ONE_GPU_TARGET=ON (largest: $largest)"
fi
mkdir -p "$(dirname "$target")"
if [[ "$target" == *.tar.gz ]]; then tar -C "$scratch" -czf "$target" mergewise; else mv "$bundle" "$target"; fi
echo "bundle: $target, $size MiB unpacked"
