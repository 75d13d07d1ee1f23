# SPDX-License-Identifier: Apache-2.0
# A run of about a minute for regression tests: its costs are pinned, so every run measures the same plans.
#   mergewise run ci                     two local ranks
#   srun -K -N2 --cpus-per-task=2 mergewise run ci         the network between two hosts
#   mergewise run ci --device cuda       the GPUs that are there
name: ci
description: A regression test of about a minute. Every run measures the same plans.

# The profile has the layer times and the costs, so nothing is calibrated. The costs are those of 10 Gbit/s Ethernet.
# The measured times are those of your network, so a large prediction error is no fault here.
workloads:
  - {profile: profiles/resnet50_10g.json}

# `single` hides no communication behind compute, so it is the first to show a slower network.
strategies: [wfbp, single, ddp, mg_wfbp, optimal]

# There is no emulated link, because it would hide a change of the real one.
ranks: [2]

iterations: {block: 2, max: 40, target: 0.005}
budget: 60s
