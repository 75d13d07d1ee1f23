# SPDX-License-Identifier: Apache-2.0
# Measures the cost of overlap: more NCCL thread blocks (CTAs) shorten the transfer but slow down the backward pass.
#
# The result has three values per setting:
# - The transfer is how long the communication stream was busy in one iteration.
# - The compute slowdown compares compute with and without communication. It needs `mode: gemm` and `graphs: false`.
# - The step time has a confidence interval. The terminal names the fastest setting, and the report compares each
#   setting with the config's own `nccl`.
#
# The first two values come from three extra iterations and have no interval, so trust the step time if they disagree.
# All settings replay the plan that was made for the config's own `nccl`. Each setting keeps its own communicator and
# gradients in GPU memory.
#
# Buffer registration has no effect if NCCL on rank 0 does not accept it, or with a compressor. The output then says so,
# and never names that setting as the fastest. NCCL does not reveal whether a CTA policy took effect.
#
# On one GPU with an emulated link, the link determines the transfer time. Such a sweep therefore shows only the compute
# slowdown, and names no fastest setting. It skips the settings that the link cannot emulate. If there are too few CTAs
# to move the data at the link's rate, the output counts the collectives that "were slower than the link".
name: overlap_tax
description: Measures how NCCL's thread blocks slow down overlapped compute.
workloads:
  - {model: bert_base, batch: 32}
strategies: [ddp]

device: cuda
collective: nccl
compute: {mode: gemm, host: none}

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
