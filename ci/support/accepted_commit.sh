#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Prints the commit with which the nightly job `speed` compares: the last one whose message has a line
# "Accept-Slowdown: REASON", or else the one that added this script. A base that followed each green night would let a
# loss through in small parts.
set -euo pipefail
cd "$(dirname "$0")"

if [ "$(git rev-parse --is-shallow-repository)" = true ]; then
  echo "accepted_commit: the clone is shallow, expected the whole history: run git fetch --unshallow" >&2
  exit 2
fi
first=$(git log -1 --format=%H --diff-filter=A -- "$(basename "$0")")
accepted=$(git rev-list -1 --grep='^Accept-Slowdown:' "$first..HEAD")
echo "${accepted:-$first}"
