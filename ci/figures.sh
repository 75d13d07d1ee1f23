#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Measures the published figures on this machine, and rewrites the manual's pictures, the sample reports, and the generated
# parts of README.md and of the manual. Rejects a disturbed run with exit code 3 and then changes no page.
# Usage: ci/figures.sh [--demo DIR] [--gpu DIR] [--busy] [--no-build] [STEP...]
# The steps are demo, papers_real, scaling, standard, tutorial, compressors, ddp, step_times, time_to_loss,
# bucket_accuracy, predictions, real_training, papers (the papers' own workloads), guide, write, front_page,
# gpu_clusters and picture (default: all).
# A virtual machine counts as disturbed if its host takes over 2 % of the cores' time.
# --busy measures next to other work, and labels the figures so. --no-build takes build/release as it is.
# --demo takes the result that `mergewise run demo` left in DIR (out/demo) instead of measuring it again.
# --gpu lets front_page store the launches of `mergewise run papers_real --device cuda` below DIR in docs/measurements/h200.
# The trusted ones among those stored there lead the README.
# papers_real, scaling, standard and papers keep their finished launches in out/figures, so they can be continued with
# the same build.
# Needs root, an idle machine for about four hours, what `ci/setup.sh --nightly` installs, and the published
# layer times that ci/beside_ddp.sh names.
# The measurements stay in out/figures, so a step that was rejected can be repeated alone, followed by `write`.
# `write` keeps the parts that have no measurement there, and simulates the simulated ones again with the built binary.
# `front_page`, `gpu_clusters` and `picture` measure nothing. They need the built binary, and the pictures need Chromium.
set -euo pipefail
cd "$(dirname "$0")/.."

if ! [ -x .venv/bin/python ]; then
  echo "figures: there is no .venv: run ci/setup.sh first" >&2
  exit 2
fi
PYTHONPATH=$PWD/reports exec .venv/bin/python ci/figures/make_figures.py "$@"
