# SPDX-License-Identifier: Apache-2.0
# When bucketing and compression pay, in under three minutes on two cores:
#   mergewise run demo
# Two local processes train a simulated DenseNet-121 over emulated 1 Gbit/s Ethernet. Sending its gradients takes twice
# as long as the backward pass. Better buckets overlap more of that time, and compression removes most of it.
name: demo

# The profile pins the costs, so a busy machine makes the same plans as an idle one. The times are still measured.
# It has the layer times of a V100 at batch 64, the costs of the link below, and round figures for the compressors on a CPU core.
# To calibrate the costs on this machine instead, write {model: densenet121, batch: 64}.
workloads:
  - {profile: profiles/demo.json}

# wfbp is left out, because two cores cannot keep up with its 364 all-reduces in every step.
strategies: [single, ddp, mg_wfbp, optimal]
compressors: [none, int8, {topk: {density: 0.01}}]
ranks: [2]

# If you change the link or the ranks, the pinned costs no longer apply.
link: {a_us: 1000, gbps: 1}

iterations: {block: 3, max: 15, target: 0.01}
budget: 165s
seed: 1
