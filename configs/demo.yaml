# SPDX-License-Identifier: Apache-2.0
# Which merge strategy overlaps best, and what compression adds:
#   mergewise run demo
# Two local processes replay DenseNet-121 with simulated compute over an emulated link, about as fast as TCP on 1 Gbit/s Ethernet.
# Sending the gradients takes 1.5 times as long as the backward pass. Better buckets overlap more of that time, and
# compression removes most of it.
name: demo
description: "A first look: one model on two local ranks, in about a minute."

# The profile pins the costs, so a busy machine makes the same plans as an idle one. The times are still measured.
# It has the layer times of a V100 in fp32 at batch 96, and the costs of the link below. Those of the compressors are
# the lines that this command fitted, on two cores of an AMD EPYC with AVX2:
#   mergewise calibrate --model densenet121 --batch 96 --accelerator v100 --ranks 2 --compressor topk --compressor int8
# To calibrate all costs on this machine instead, write {model: densenet121, batch: 96}.
workloads:
  - {profile: profiles/demo.json}

# Each case takes about 6 s, and wfbp twice as long.
strategies: [ddp, wfbp, single, tuned, mg_wfbp]
compressors: [none, topk]
# OMGS-SGD and MergeComp were made for compressed gradients. Their baseline is wfbp, which compresses each tensor alone.
strategies_by_compressor:
  topk: [ddp, wfbp, omgs, mergecomp]
# tuned and MergeComp try their candidate plans in the performance model. The chosen plan is measured.
search: model
ranks: [2]

# If you change the link or the ranks, the pinned costs no longer apply.
link: {a_us: 1000, gbps: 0.9}

iterations: {block: 1, max: 12, target: 0.01}
budget: 220s
seed: 1
