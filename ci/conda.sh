#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Creates or updates a conda environment from environment files, and then runs COMMAND in it.
# Usage: ci/conda.sh [--portable] DIRECTORY [FILE...] [-- COMMAND...]
# --portable adds the packages with which a wheel runs on glibc 2.28.
set -euo pipefail

die() { echo "conda: $*" >&2; exit 1; }

portable=no
if [ "${1:-}" = --portable ]; then portable=yes; shift; fi
[[ $# -ge 1 && $1 != -* ]] || die "usage: ci/conda.sh [--portable] DIRECTORY [FILE...] [-- COMMAND...]"
environment=$(realpath -m "$1")
shift
tool=$(type -P micromamba || type -P mamba || type -P conda || echo "${MAMBA_EXE:-${CONDA_EXE:-}}")
[ -n "$tool" ] || die "this build needs micromamba, mamba or conda on PATH: install one (docs/install.md)"

while [ $# -gt 0 ] && [ "$1" != -- ]; do
  file=$1 stamp=$environment/$(basename "$1").stamp
  shift
  # The stamp has the directory too, because a moved environment does not work.
  if [ "$(cat "$stamp" 2>/dev/null)" = "$(echo "$environment"; cat "$file")" ]; then continue; fi
  echo "conda: installing the packages of $file into $environment"
  action=create
  if [ -d "$environment/conda-meta" ]; then action=update; fi
  packages=$file
  if [ "$portable" = yes ]; then
    packages=$environment.yml
    install -D -m 644 "$file" "$packages"
    "$tool" search --json --override-channels --channel conda-forge libxml2-16 |
      python3 "$(dirname "$0")/packaging/portable_pins.py" >>"$packages"
  fi
  # The driver of the machine that builds does not matter.
  CONDA_OVERRIDE_CUDA=12.9 CONDA_ALWAYS_YES=true MAMBA_ALWAYS_YES=true \
    "$tool" env "$action" --prefix "$environment" --file "$packages" || die "$tool could not install $file"
  { echo "$environment"; cat "$file"; } >"$stamp"
done
if [ $# -gt 1 ]; then exec "$tool" run --prefix "$environment" "${@:2}"; fi
