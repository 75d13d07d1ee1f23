#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Makes the wheel of the distribution `mergewise`: the program, its libraries and configs, and the modules of reports/.
# Usage: ci/wheel.sh [FOLDER]     (default: out)
set -euo pipefail

die() { echo "wheel: $*" >&2; exit 1; }

[[ $# -le 1 && "${1:-}" != -* ]] || die "usage: ci/wheel.sh [FOLDER]"
folder=$(realpath -m "${1:-$(dirname "$0")/../out}")
cd "$(dirname "$0")/.."
[ -x .venv/bin/python ] || ci/setup.sh
source ci/compiler.sh
export CXX=${CXX:-c++} # Python's name for the compiler is another one, which the cache would not know.

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
echo "wheel: building in build/wheel"
.venv/bin/python -m pip --quiet --disable-pip-version-check wheel --no-deps --wheel-dir "$scratch" \
  --config-settings=build-dir=build/wheel "${options[@]/#-D/--config-settings=cmake.define.}" .
install -D -m 644 -t "$folder" "$scratch"/*.whl
echo "wheel: $folder/$(basename "$scratch"/*.whl)"
