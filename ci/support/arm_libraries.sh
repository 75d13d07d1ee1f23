#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Unpacks Debian's libraries for arm64 and conda-forge's libstdc++ 16 into a directory, for the preset `arm`.
# apt's own state stays as it is.
# Usage: ci/support/arm_libraries.sh DIRECTORY
set -euo pipefail

target=$(realpath -m "${1:?usage: ci/support/arm_libraries.sh DIRECTORY}")
packages=(libcli11-dev libfmt-dev libgloo-dev libgmock-dev libhwloc-dev libopenblas-dev libyaml-cpp-dev
          nlohmann-json3-dev zlib1g-dev)
gcc=({libgcc,libstdcxx}'-devel_linux-aarch64=16' {libgcc,libstdcxx}'=16')
if [ "$(cat "$target/stamp" 2>/dev/null)" = "${packages[*]} ${gcc[*]}" ]; then exit; fi
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
mkdir -p "$scratch"/{lists,archives}/partial "$target"
apt=(apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o Dir::State::Status=/dev/null
     -o Debug::NoLocking=true -o "Dir::State::Lists=$scratch/lists" -o "Dir::Cache=$scratch")
"${apt[@]}" update
"${apt[@]}" install --download-only --no-install-recommends "${packages[@]}"
# The C library is that of libc6-dev-arm64-cross.
rm -f "$scratch"/archives/{libc6,libc6-dev,linux-libc-dev}_*
for package in "$scratch"/archives/*.deb; do dpkg-deb --extract "$package" "$target"; done
tool=$(type -P micromamba || type -P mamba || type -P conda) ||
  { echo "arm_libraries: this needs micromamba, mamba or conda on PATH: install one (docs/install.md)" >&2; exit 1; }
rm -rf "$target/gcc"
CONDA_SUBDIR=linux-aarch64 "$tool" create --yes --quiet --no-deps --override-channels --channel conda-forge \
  --prefix "$target/gcc" "${gcc[@]}" >/dev/null
echo "${packages[*]} ${gcc[*]}" >"$target/stamp"
