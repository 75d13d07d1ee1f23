# SPDX-License-Identifier: Apache-2.0
# MG-WFBP, OMGS-SGD and MergeComp on ResNet, Inception, DenseNet and BERT, with real work. Only the link is slowed.
#   mergewise run papers_real                  two local ranks with real GEMMs, our top-k and Gloo
#   mergewise run papers_real --device cuda    one GPU, all GPUs or many hosts, with cuBLAS, cuDNN, our top-k and NCCL
name: papers_real
description: Compares MG-WFBP, OMGS-SGD and MergeComp with real layers and real top-k, on a slowed link.

# At a ratio of 1, sending takes as long as the backward pass, and the buckets matter most. With 128 tokens, BERT's
# backward pass on a CPU is long enough that its all-reduce mostly waits for the slowed link, and does not compute.
# On GPUs, each batch is large enough that the host stays ahead, and the link is fitted to it.
workloads:
  - {model: resnet50, comm_ratio: 1, batch_on_gpus: 256}
  - {model: inception_v3, comm_ratio: 1, batch_on_gpus: 256}
  - {model: densenet121, comm_ratio: 1, batch_on_gpus: 512}
  - {model: bert_base, sequence_length: 128, comm_ratio: 1, batch_on_gpus: 128}
# Top-k gets a slower link, on which its own messages give that ratio. So compare strategies only within a compressor.
ratio_of: compressed
min_backward: 100ms
min_latency: 500us

compressors: [none, {topk: {density: 0.01}}]
# Every user of DDP can tune its bucket size, so the papers are also measured against that, and against our own buckets.
strategies: [ddp, wfbp, single, tuned, robust, mg_wfbp, omgs, mergecomp]
# MergeComp stops at two buckets, as its authors' code does. Our extension allows eight, and predicts its candidates.
strategies_by_compressor:
  none: [ddp, wfbp, single, tuned, robust, mg_wfbp]
  topk: [ddp, wfbp, single, tuned, robust, omgs, mergecomp, {mergecomp: {max_groups: 8, search: model}}]
search: replay    # `tuned` times its candidate plans as a user would, and MergeComp as its paper does.

compute: {mode: gemm}
compute_on_gpus: {mode: gemm, precision: mixed, priority: own, host: none, accelerator: h100}

# A single GPU has no peer, so it emulates one.
ranks: all
link: {a_us: 500, gbps: 4, only_on_one_gpu: true, follows_batch: true}

iterations: {block: 1, max: 10}
