#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Makes today's plans and predictions those that ci/exact.sh expects, and prints what changes by that.
# Usage: ci/accept.sh     (after ci/build.sh)
set -euo pipefail
cd "$(dirname "$0")/.."

today=$(mktemp -d)
trap 'rm -rf "$today"' EXIT
status=0
ci/exact.sh "$today" || status=$?
case $status in
  0) echo "accept: there is nothing to accept" ;;
  1) cp "$today"/*.json tests/golden/exact/ && echo "accept: accepted the above; commit tests/golden/exact with the reason" ;;
  *) exit "$status" ;;
esac
