# SPDX-License-Identifier: Apache-2.0
# A first benchmark of a GPU cluster: five models under the main strategies, without compression, with int8 and
# with top-k, within ten minutes.
#   mergewise run cluster --dry-run --ranks 16                              validates it on a login node
#   srun -K -N2 --ntasks-per-node=8 --gpus-per-node=8 mergewise run cluster
#   mergewise run cluster                                                   the GPUs of this host
# docs/clusters.md has the whole path from login to report.
name: cluster

workloads:
  - {model: resnet50, batch: 32}
  - {model: inception_v3, batch: 32}
  - {model: densenet121, batch: 32}
  - {model: bert_base, batch: 16, sequence_length: 128}
  - {model: gpt2, batch: 4, sequence_length: 512}

strategies: [wfbp, single, ddp, mg_wfbp, mergecomp, optimal, robust]
compressors: [none, int8, topk]
strategies_by_compressor:
  topk: [ddp, mg_wfbp, omgs, mergecomp]
# mergecomp tries its candidate plans in the calibrated performance model. The chosen plan is measured.
search: model

device: cuda
collective: nccl
# Every rank that the launcher started, or else every GPU of this host.
ranks: all
# The layers run as real GEMMs and convolutions, so they compete with NCCL as they do in training. Mixed precision is bf16,
# or fp16 on a V100 or T4. Both streams have the same priority, as in PyTorch.
compute: {mode: gemm, precision: mixed, priority: equal}

iterations: {block: 5, max: 40, target: 0.01}
budget: 8m
