# SPDX-License-Identifier: Apache-2.0
# MG-WFBP, OMGS-SGD and MergeComp on ResNet, Inception, DenseNet and BERT, with the share of communication that each hides.
#   mergewise run papers                  two local ranks over an emulated link, in about eight minutes
#   mergewise run papers --device cuda    all GPUs, with real layers and compressors, over NCCL
#   mergewise simulate papers             a prediction in seconds, also with the flags that describe a cluster
name: papers
description: Compares MG-WFBP, OMGS-SGD and MergeComp on ResNet, Inception, DenseNet and BERT.

# No model is scaled to a ratio, so all rows of a model can be compared. The batches fit a V100 with 16 GB in fp32.
workloads:
  - {model: resnet50, batch: 64}
  - {model: inception_v3, batch: 64}
  - {model: densenet121, batch: 64}
  - {model: bert_base, batch: 64, sequence_length: 64}

# Top-k is OMGS-SGD's sparsifier and DGC is MergeComp's, each at its paper's density. Each strategy is predicted to beat
# the other with its own sparsifier, so both run with both.
compressors: [none, {topk: {density: 0.001}}, {dgc: {density: 0.01, vectors: sparse}}]
strategies: [wfbp, single, ddp, optimal, mg_wfbp, omgs, mergecomp]
strategies_by_compressor:
  none: [wfbp, single, ddp, optimal, mg_wfbp]
  topk: [wfbp, single, ddp, omgs, mergecomp]
  dgc: [wfbp, single, ddp, omgs, mergecomp]
# MergeComp tries its candidate plans in the performance model. With `replay` it times them, as its paper does. That more
# than doubles the time on two cores, where the candidates only wait for modeled times. Prefer `replay` on GPUs.
search: model

# CPUs wait for a V100's layer times, and for what the papers' own compressors cost. Our GPU kernels should cost far less.
compute:
  mode: timed
  accelerator: v100
  compressors: simulated
  compressor_costs:
    # Selecting from n values takes s n log2 n, with the s of the 137.6 ms that OMGS-SGD's authors give for ResNet-50.
    topk:
      compress:
        model: measured
        points: [[256, 84], [1024, 448], [4096, 2240], [16384, 10800], [65536, 50200], [262144, 229000], [1048576, 1030000],
                 [4194304, 4590000], [16777216, 20200000], [67108864, 88100000], [268435456, 382000000], [1073741824, 1640000000]]
      decompress: {model: linear, a_ns: 0, b_ns_per_byte: 0}
    # These are fitted to the results of MergeComp's PyTorch code (papers/mergecomp.yaml).
    dgc:
      compress: {model: linear, a_ns: 667000, b_ns_per_byte: 0.038889}
      decompress: {model: linear, a_ns: 230000, b_ns_per_byte: 0.016667}
compute_on_gpus: {mode: gemm, precision: mixed, priority: own, host: none, accelerator: h100}

# This is the link of mg_wfbp.yaml: an all-reduce takes what MG-WFBP's published throughputs imply for 8 nodes on 10 GbE.
# Two ranks gather fewer sparse messages than 8 nodes would, so the compressed steps are shorter than on such a cluster.
ranks: all
link: {a_us: 917.5, gbps: 2.273, only_on_one_host: true}

iterations: {block: 1, max: 10}
