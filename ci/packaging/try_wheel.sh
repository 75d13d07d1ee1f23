#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs a wheel into a new virtual environment, and runs the self-test and the demo from it. It needs no clone.
# Usage: ci/packaging/try_wheel.sh WHEEL [PYTHON]     (default: python3)
set -euo pipefail

if ! [ -f "${1:-}" ]; then
  echo "try_wheel: usage: ci/packaging/try_wheel.sh WHEEL [PYTHON]" >&2
  exit 2
fi
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
"${2:-python3}" -m venv "$scratch/venv"
"$scratch/venv/bin/pip" --quiet --disable-pip-version-check install "$1"
cd "$scratch"
venv/bin/mergewise selftest
MERGEWISE_REPORT=on venv/bin/mergewise run demo
test -s out/demo/report.html
