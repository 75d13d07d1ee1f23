#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Unpacks the distribution's source package of Gloo, for FETCHCONTENT_SOURCE_DIR_GLOO where GitHub is out of reach. That of
# Debian 12 is the pinned revision. It needs no root, and leaves apt's own lists as they are.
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
# shellcheck disable=SC2016  # apt expands these.
apt-get indextargets --format 'deb-src $(REPO_URI) $(RELEASE) $(COMPONENT)' 'Identifier: Packages' \
  "Release: $(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" | sort -u >sources.list
apt=(apt-get -qq -o "Dir::Etc::SourceList=$PWD/sources.list" -o "Dir::Etc::SourceParts=$PWD/empty"
     -o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD")
"${apt[@]}" update || true # Another vendor's repository may have no sources.
"${apt[@]}" source --download-only gloo || die "apt found no source of gloo: copy a clone instead (docs/install.md)"
mkdir -p "$target"
tar -xf gloo_*.orig.tar.* -C "$target" --strip-components 1
