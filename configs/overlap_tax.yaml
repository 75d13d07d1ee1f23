# SPDX-License-Identifier: Apache-2.0
# What overlap costs: NCCL's thread blocks (CTAs) shorten the transfer, and slow the backward pass beside it.
# docs/config.md says how to read the result.
name: overlap_tax
workloads:
  - {model: bert_base, batch: 32}
strategies: [ddp]

device: cuda
collective: nccl
compute: {mode: gemm, precision: tf32}

# The number of your GPUs. With a single one write `ranks: [1]` and take the `#` from the link. That shows only what each
# number of CTAs costs the computation.
ranks: [2]
# link: {a_us: 20, gbps: 400, ranks: 8}

# Each is measured in turns with the others, and with NCCL's own choice (on an emulated link: 8).
nccl_sweep:
  - {max_ctas: 1}
  - {max_ctas: 2}
  - {max_ctas: 4}
  - {max_ctas: 8}
  - {max_ctas: 16}
  - {max_ctas: 32}
  - {register_buffers: true}
  - {register_buffers: true, cta_policy: efficiency}
  # Copy engines cannot add. This one matters to strategies that gather, such as dear.
  - {register_buffers: true, cta_policy: zero}

iterations: {block: 5, max: 100, target: 0.005}
budget: 5m
