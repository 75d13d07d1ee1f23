# SPDX-License-Identifier: Apache-2.0
# A run for regression tests: its costs are pinned, so every run measures the same plans.
#   mergewise run ci                     two local ranks
#   srun -K -N2 --cpus-per-task=2 mergewise run ci         the network between two hosts
#   mergewise run ci --device cuda       the GPUs that are there
name: ci
description: A regression test of about ten seconds. Every run measures the same plans.

# The profile has the layer times and the costs, so nothing is calibrated. The costs are those of 10 Gbit/s Ethernet.
# The measured times are those of your network, so a large prediction error is no fault here.
workloads:
  - {profile: profiles/resnet50_10g.json}

# `single` hides no communication behind compute, so it is the first to show a slower network.
strategies: [wfbp, single, ddp, mg_wfbp, optimal]

# There is no emulated link, because it would hide a change of the real one.
ranks: [2]

# Times differ more between launches than within one, so more launches help, and more samples do not.
iterations: {block: 2, max: 10}
budget: 60s
