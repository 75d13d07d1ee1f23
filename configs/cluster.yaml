# SPDX-License-Identifier: Apache-2.0
# A first benchmark of a GPU cluster: five models under the main strategies, without compression, with int8 and
# with top-k.
#   mergewise run cluster --dry-run --ranks 16                              validates it on a login node
#   srun -K -N2 --ntasks-per-node=8 --gpus-per-node=8 --cpus-per-task=2 mergewise run cluster
#   mergewise run cluster                                                   the GPUs of this host
# docs/clusters.md has the whole path from login to report.
name: cluster
description: What buckets and compression gain on your GPUs and your network as it is, in 20 minutes.

workloads:
  # For these jobs, the run chooses the batch at which sending the uncompressed gradients takes 1.5 backward passes. It skips
  # a job for which the network is too fast. They come first, so that a slow GPU's budget reaches jobs whose strategies differ.
  - {model: resnet50, comm_ratio: 1.5}
  - {model: inception_v3, comm_ratio: 1.5}
  - {model: densenet121, comm_ratio: 1.5}
  - {model: bert_base, comm_ratio: 1.5, sequence_length: 128}
  # At these batches an H100 needs twice as long for a step as its host needs to enqueue it. They fit a GPU of 16 GiB.
  # On a fast network, they hide nearly all communication.
  - {model: resnet50, batch: 256}
  - {model: inception_v3, batch: 448}
  - {model: densenet121, batch: 384}
  - {model: bert_base, batch: 288, sequence_length: 128}
  - {model: gpt2, batch: 56, sequence_length: 512}

strategies:
  - wfbp
  - single
  - ddp
  - tuned
  - mg_wfbp
  - mergecomp
  - optimal
  - robust
  - priority
  - deferred_gather
  # These two gather their weights in 16 bits, as they usually do under mixed precision.
  - megatron: {distributed_optimizer: true, bucket_size: tuned, param_dtype: bf16}
  - fsdp: {unit_bytes: tuned, reshard_after_forward: false, prefetch: all, reduce_scatter_buffers: all, param_dtype: bf16}
compressors: [none, int8, topk]
strategies_by_compressor:
  int8: [wfbp, single, ddp, tuned, mg_wfbp, mergecomp, optimal, robust]
  topk: [ddp, mg_wfbp, omgs, mergecomp]
# tuned and mergecomp try their candidate plans in the calibrated performance model. The chosen plan is measured.
search: model

device: cuda
collective: nccl
# Every rank that the launcher started, or else every GPU of this host.
ranks: all
# The layers run as real GEMMs and convolutions, so they compete with NCCL as they do in training. Mixed precision is bf16,
# or fp16 on a V100 or T4. Each strategy has the stream priority of its framework. Only the dry run uses the accelerator.
compute: {mode: gemm, precision: mixed, priority: own, accelerator: h100}

iterations: {block: 5, max: 40, target: 0.01}
budget: 20m
