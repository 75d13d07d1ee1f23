# SPDX-License-Identifier: Apache-2.0
# Real work on one GPU, which stands for one of 8: what communicating costs the computation beside it, without a second
# GPU. quickstart.yaml explains the keys that are not about GPUs.
name: one_gpu
workloads:
  - {model: resnet50, batch: 64}
strategies: [wfbp, single, ddp, mg_wfbp, optimal]

device: cuda
collective: nccl

# precision of the matrix products: fp32, tf32 or bf16. The type of the gradients is another key, `grad_dtype`.
# priority of their stream: normal, or high as communication's.
compute: {mode: gemm, precision: tf32, priority: normal}

# A single GPU has nobody to send to: a kernel moves as many bytes as among `ranks` GPUs, and lasts as long as on this
# link. Plans and predictions are those of so many. A compressor gets back its own message alone. With several GPUs leave
# `link` and `max_ctas` out, and give their number as `ranks`: NCCL then really sends.
ranks: [1]
link: {a_us: 20, gbps: 400, ranks: 8}

# What NCCL is told. The emulated link takes two of it: max_ctas, thread blocks (CTAs) of a collective, 0 to 64, 0: as NCCL
# likes; merge: buffer (a group is one collective) or group_call (a collective for each tensor, launched as one).
# With several GPUs also: min_ctas; register_buffers: true, and with it cta_policy: efficiency or zero (copy engines, where
# they can); uneven_shards: grouped (a call for each rank) or padded, for what does not divide by the ranks.
nccl: {max_ctas: 8}

# activity: true adds the overlap by the GPU's own records (CUPTI) to that by events, for one network, number of ranks and
# compressor at a time. graphs: true launches an iteration as one CUDA graph, and says what that changes; not with
# compressors, and plans are searched without.

budget: 150s
