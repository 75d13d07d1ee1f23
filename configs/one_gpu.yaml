# SPDX-License-Identifier: Apache-2.0
# Runs real GEMMs on one GPU that acts as one of 8 ranks, to measure how much communication slows down overlapped compute.
# It needs no second GPU. quickstart.yaml explains the keys that are not about GPUs.
name: one_gpu
description: Runs real GEMMs on one GPU that emulates a job of 8 ranks.
workloads:
  - {model: resnet50, batch: 64}
  # A slow GPU such as the T4 hides all communication of that job. For this one, the run chooses a batch that cannot.
  - {model: bert_base, sequence_length: 32, comm_ratio: 1.5}
strategies: [wfbp, single, ddp, mg_wfbp, optimal, priority]

device: cuda
collective: nccl

# precision of the layers: fp32, tf32, bf16, fp16 or mixed. The default is mixed: bf16 if the GPU has it, and else fp16.
# The type of the gradients is another key, `grad_dtype`.
# priority: normal puts the communication stream first. high raises both streams, and equal neither, as in DDP.
# The default, own, gives each strategy the priority of its framework.
compute: {mode: gemm, host: none}

# A single GPU has no peer, so a kernel emulates each collective: it moves as many bytes as among `ranks` GPUs, and lasts as
# long as on this link. Plans and predictions are for that many ranks. A compressor receives only its own message.
# With several GPUs, omit `link` and `max_ctas` and set `ranks` to their number. NCCL then sends the data.
ranks: [1]
link: {a_us: 20, gbps: 400, ranks: 8}

# NCCL settings. The emulated link uses two of them. max_ctas is the number of thread blocks (CTAs) per collective, 0 to 64,
# where 0 means 2 below 100 Gbit/s, and else 8.
# merge is buffer (one collective per bucket) or group_call (one per tensor, launched together).
# With several GPUs also: min_ctas; register_buffers: true, and with it cta_policy: efficiency or zero (copy engines, where
# they can); uneven_shards: in_place, grouped (a call for each rank) or padded (with copies), for sizes that are not
# divisible by the number of ranks.
nccl: {max_ctas: 8}

# activity: true also reports the overlap according to CUPTI. It needs a single model, number of ranks and compressor.
# graphs: true launches each iteration as one CUDA graph and reports the difference. It does not work with compressors,
# and plans are searched without graphs.

budget: 200s
