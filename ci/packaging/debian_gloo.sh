#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Unpacks Debian 14's source package of Gloo, for FETCHCONTENT_SOURCE_DIR_GLOO where GitHub is out of reach. It may be older
# than the pinned revision. Those of earlier releases do not build with CMake 4. apt's own lists stay as they are.
# Usage: ci/packaging/debian_gloo.sh DIRECTORY
set -euo pipefail

die() { echo "debian_gloo: $*" >&2; exit 1; }

[[ $# -eq 1 && $1 != -* ]] || die "usage: ci/packaging/debian_gloo.sh DIRECTORY"
target=$(realpath -m "$1")
if [ -f "$target/gloo/allreduce.h" ]; then exit; fi
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
mkdir -p lists/partial empty
own=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
apt=(apt-get -qq -o "Dir::Etc::SourceList=$PWD/sources.list" -o "Dir::Etc::SourceParts=$PWD/empty"
     -o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD")
apt-get indextargets --format "deb-src \$(REPO_URI) forky \$(COMPONENT)" "Release: $own" | sort -u >sources.list
"${apt[@]}" update || true # Another vendor's repository may have no sources.
"${apt[@]}" source --download-only gloo || die "apt found no source of gloo: copy a clone instead (docs/install.md)"
mkdir -p "$(dirname "$target")"
dpkg-source --no-copy --skip-patches --extract gloo_*.dsc "$target"
