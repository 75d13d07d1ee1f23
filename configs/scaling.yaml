# SPDX-License-Identifier: Apache-2.0
# The papers' experiment: the speed-up of one job from 1 to 64 ranks, on three networks.
#   mergewise run scaling                  one process with real layers and real top-k stands for up to 64 ranks
#   mergewise run scaling --device cuda --cluster ethernet_10g    the same on one GPU, on all GPUs or on many hosts
#   srun mergewise run scaling --device cuda --link real    the cluster's own network and ranks
name: scaling
description: Measures the speed-up of MG-WFBP, OMGS-SGD and MergeComp from 1 to 64 ranks, on modeled Ethernet.

# DenseNet has the most tensors for its size, so buckets matter. At a larger batch, an H200 hides nearly all of 10 Gbit/s.
workloads:
  - {model: densenet121, batch: 1, batch_on_gpus: 256}

# Each collective really runs among the running processes, and ends no sooner than on that network among that many ranks.
# A T4, a CPU and an H100 each have one of these networks on which buckets matter.
ranks: [1, 4, 16, 64]
link: {clusters: [ethernet_1g, ethernet_2_5g, ethernet_10g]}

# bf16 takes one line of PyTorch, and is the cheapest alternative to any paper.
compressors: [none, bf16, {topk: {density: 0.001}}]
strategies: [wfbp, single, ddp, tuned, mg_wfbp, omgs, mergecomp]
strategies_by_compressor:
  none: [wfbp, single, ddp, tuned, mg_wfbp]
  bf16: [ddp]
  topk: [wfbp, single, ddp, tuned, omgs, mergecomp]
search: model    # MergeComp and `tuned` predict their candidate plans, since timing them in every job would take too long.

# The accelerator's modeled times serve only `simulate` and the estimates of `--dry-run`.
compute: {mode: gemm, host: none, accelerator: h100}

# That is five samples if each step is corrected to one speed of the machine, and otherwise ten.
iterations: {block: 1, max: enough}
