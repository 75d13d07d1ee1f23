#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Unpacks Debian's libraries for arm64 into a directory, for the preset `arm`. apt's own state stays as it is.
# Usage: ci/support/arm_libraries.sh DIRECTORY
set -euo pipefail

target=$(realpath -m "${1:?usage: ci/support/arm_libraries.sh DIRECTORY}")
packages=(libcli11-dev libfmt-dev libgloo-dev libgmock-dev libhwloc-dev libopenblas-dev libyaml-cpp-dev
          nlohmann-json3-dev zlib1g-dev)
if [ "$(cat "$target/stamp" 2>/dev/null)" = "${packages[*]}" ]; then exit; fi
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
mkdir -p "$scratch"/{lists,archives}/partial "$target"
apt=(apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o Dir::State::Status=/dev/null
     -o Debug::NoLocking=true -o "Dir::State::Lists=$scratch/lists" -o "Dir::Cache=$scratch")
"${apt[@]}" update
"${apt[@]}" install --download-only --no-install-recommends "${packages[@]}"
# The cross compiler brings its own C library.
rm -f "$scratch"/archives/{libc6,libc6-dev,linux-libc-dev}_*
for package in "$scratch"/archives/*.deb; do dpkg-deb --extract "$package" "$target"; done
echo "${packages[*]}" >"$target/stamp"
