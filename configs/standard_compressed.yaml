# SPDX-License-Identifier: Apache-2.0
# The standard ranking with compression: MG-WFBP, OMGS-SGD, MergeComp and six others, with top-k and DGC.
#   mergewise run standard_compressed                  two local ranks over an emulated link
#   mergewise run standard_compressed --device cuda    all GPUs, over NCCL
name: standard_compressed
description: The same ranking with top-k and DGC, for MG-WFBP, OMGS-SGD and MergeComp.

workloads:
  - {model: resnet50, batch: 64, comm_ratio: [0.25, 1, 1.5]}
  - {model: inception_v3, batch: 64, comm_ratio: [0.25, 1, 1.5]}
  - {model: densenet121, batch: 64, comm_ratio: [0.25, 1, 1.5]}
  - {model: bert_base, batch: 64, comm_ratio: [0.25, 1, 1.5]}
# If the ratio counted the uncompressed gradients, nearly all strategies would tie. Each compressor thus has its own link,
# and the two cannot be compared with each other.
ratio_of: compressed
min_backward: 100ms
min_latency: 500us

compressors: [{topk: {density: 0.01}}, {dgc: {density: 0.01, vectors: sparse}}]
strategies:
  - ddp
  - wfbp
  - single
  - tuned
  - mg_wfbp: {min_elements: tuned}    # Our extension gives it the best minimum size of a bucket.
  - omgs
  - mergecomp: {max_groups: 64}       # Our extension adds buckets until one gains less than 5 %.
  - mergecomp                         # Its authors' code makes two buckets.
  - robust
  - priority
# tuned and mergecomp try their candidate plans in the calibrated performance model. The chosen plan is measured.
search: model

# CPUs wait for the layers and for the compressors. Top-k costs what our kernels are modeled to take on a V100, and DGC
# what MergeComp's authors measured for their PyTorch code. GPUs run the real layers and our kernels.
compute:
  mode: timed
  accelerator: v100
  compressors: simulated
  compressor_costs:
    dgc:
      compress: {model: linear, a_ns: 667000, b_ns_per_byte: 0.038889}
      decompress: {model: linear, a_ns: 230000, b_ns_per_byte: 0.016667}
compute_on_gpus: {mode: gemm, precision: mixed, priority: own, host: none, accelerator: h100}

ranks: all
link: {a_us: 500, gbps: 4, only_on_one_host: true, follows_batch: true}

iterations: {block: 1, max: 10}
