#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# This is an older name of bench/micro/compare_commits.sh. The nightly tests are `ci/test.sh nightly`.
exec "$(dirname "$0")/../bench/micro/compare_commits.sh" "$@"
