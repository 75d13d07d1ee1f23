# SPDX-License-Identifier: Apache-2.0
# When bucketing and compression pay, in about half a minute on two cores:
#   mergewise run demo
# Two local processes train a simulated DenseNet-121 over an emulated link, about as fast as TCP on 1 Gbit/s Ethernet.
# Sending the gradients takes 1.5 times as long as the backward pass. Better buckets overlap more of that time, and int8
# removes most of it.
name: demo

# The profile pins the costs, so a busy machine makes the same plans as an idle one. The times are still measured.
# It has the layer times of a V100 in fp32 at batch 96, the costs of the link below, and round figures for the compressors.
# Those of int8 lie between a fast and a slow CPU core's, because a case that misses its prediction by 5 % is distrusted.
# To calibrate the costs on this machine instead, write {model: densenet121, batch: 96}.
workloads:
  - {profile: profiles/demo.json}

# Each case takes about 8 s. Try single and mg_wfbp too, or the compressor {topk: {density: 0.01}}.
# Two cores cannot keep up with the 364 all-reduces that wfbp has in every step.
strategies: [ddp, optimal]
compressors: [none, int8]
ranks: [2]

# If you change the link or the ranks, the pinned costs no longer apply.
link: {a_us: 1000, gbps: 0.9}

iterations: {block: 1, max: 15, target: 0.01}
budget: 165s
seed: 1
