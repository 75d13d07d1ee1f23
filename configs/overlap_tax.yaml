# SPDX-License-Identifier: Apache-2.0
# Measures the cost of overlap: more NCCL thread blocks (CTAs) shorten the transfer but slow down the backward pass.
# docs/reference/config.md explains how to read the result.
name: overlap_tax
description: Measures how NCCL's thread blocks slow down overlapped compute.
workloads:
  - {model: bert_base, batch: 32}
strategies: [ddp]

device: cuda
collective: nccl
compute: {mode: gemm}

# The number of your GPUs. With a single GPU, write `ranks: [1]` and uncomment the link. That shows only how much each
# number of CTAs slows down compute.
ranks: [2]
# link: {a_us: 20, gbps: 400, ranks: 8}

# These settings are measured interleaved with each other and with NCCL's default (on an emulated link: 8).
nccl_sweep:
  - {max_ctas: 1}
  - {max_ctas: 2}
  - {max_ctas: 4}
  - {max_ctas: 8}
  - {max_ctas: 16}
  - {max_ctas: 32}
  # These three need NCCL 2.28. With an older one they are left out.
  - {register_buffers: true}
  - {register_buffers: true, cta_policy: efficiency}
  # Copy engines cannot reduce. This setting matters to strategies that gather, such as dear.
  - {register_buffers: true, cta_policy: zero}

iterations: {block: 5, max: 100, target: 0.005}
budget: 5m
