# SPDX-License-Identifier: Apache-2.0
# MergeComp's own job: ResNet-50 for CIFAR-10 on two V100 over PCIe, in under three minutes.
# Against layer-wise compression (wfbp), its authors measured 3.07 times with DGC, 2.04 with EF-SignSGD and 1.05 with top-k.
# papers/mergecomp.yaml has the inputs and their source.
name: mergecomp
description: Measures the job of MergeComp's paper.

# All times are stretched by a factor of 3, so that two cores can keep up with the link. That leaves the speed-ups as they are.
# The compressors cost what the authors' PyTorch code does, with the time of an operation fitted to their ResNet-101.
workloads:
  - {profile: profiles/mergecomp.json}
compute: {compressors: simulated}
compressors: [none, {dgc: {density: 0.01, vectors: sparse}}, ef_signsgd, {topk: {density: 0.01}}]
strategies: [wfbp, ddp, mergecomp, robust]
strategies_by_compressor:
  none: [wfbp, ddp, robust]
# MergeComp tries its candidate plans in the performance model. The chosen plan is measured.
search: model

# Each rank stands for one GPU. The latency is one that Gloo can reach, and the rate then gives the published step of FP32.
# What buckets gain under FP32 depends on that choice.
ranks: [2]
link: {a_us: 600, gbps: 3.499}

iterations: {block: 1, max: 10}
