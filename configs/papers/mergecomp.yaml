# SPDX-License-Identifier: Apache-2.0
schema: mergewise/paper/1
name: mergecomp
title: "MergeComp: merged compression (2021)"
source: "Wang, Wu, Ng: arXiv 2103.15195; github.com/Crystal-wxy/mergeComp"
assumptions:
  - "A compressor costs 7.5 us for each kernel and the time of its memory traffic at 720 GB/s (a V100's 900 GB/s, of which 0.8 are reached). Kernels and traffic are counted in the published PyTorch code, residuals included."
  - "Top-k selection takes s n log2 n, with the s that ddl-benchmarks publishes for the V100."
  - "Each of P gathered messages is decompressed and added up by itself, one after the other, as the published code does."
  - "Messages have Mergewise's sizes (docs/compressors.md). Rand-k sends no indices, and sign-SGD and Signum send no scale."
  - "Batches of 64; ResNet-50 on CIFAR-10 is taken as ResNet-50 on images of 128 pixels, which has the same arithmetic as the published variant for 32 pixels."
  - "Density 0.01 for top-k, rand-k and DGC; one node with 8 V100 GPUs."

accelerator: v100
kernel_us: 7.5
memory_gb_per_s: 720
sort_s: 4.99671953e-10
density: 0.01
clusters: [v100_pcie, v100_nvlink]
ranks: [2, 4, 8]
networks:
  - {model: resnet50, batch: 64, image_size: 128, as: "ResNet-50, CIFAR-10"}
  - {model: resnet101, batch: 64, as: "ResNet-101, ImageNet"}
scaling_of: {compressor: fp16, cluster: v100_nvlink}   # the case that the claimed scaling factor refers to
# Scaling factors read off the figure in the repository's README: bars to about 1 %, for layer-wise and bucketed compression.
published:
  network: "ResNet-101, ImageNet"
  cluster: v100_pcie
  ranks: 8
  uncompressed: 53               # an input: it sets the link's rate for this comparison
  scaling:
    - {id: fp16, layer_wise: 65, merged: 69}
    - {id: dgc, layer_wise: 37, merged: 90}
    - {id: topk, layer_wise: 34, merged: 38}
    - {id: randk, layer_wise: 44, merged: 79}
    - {id: qsgd, layer_wise: 38, merged: 42}
    - {id: ef_signsgd, layer_wise: 43, merged: 78}
    - {id: signsgd, layer_wise: 45, merged: 83}
    - {id: onebit, layer_wise: 36, merged: 79}
    - {id: signum, layer_wise: 46, merged: 83}
# Kernels, and memory traffic as a multiple of the gradients' bytes: for a bucket's compression, and for each message's
# decompression with the addition that follows.
compressors:
  - {id: fp16, compress: {kernels: 1, traffic: 1.5}, decompress: {kernels: 2, traffic: 3.5}}
  - {id: topk, sorts: true, compress: {kernels: 15, traffic: 15}, decompress: {kernels: 5, traffic: 6}}
  - {id: dgc, compress: {kernels: 29, traffic: 28}, decompress: {kernels: 5, traffic: 6}}
  - {id: randk, compress: {kernels: 20, traffic: 49}, decompress: {kernels: 4, traffic: 3}}
  - {id: qsgd, compress: {kernels: 14, traffic: 25}, decompress: {kernels: 5, traffic: 8}}
  - {id: signsgd, compress: {kernels: 6, traffic: 4.6}, decompress: {kernels: 8, traffic: 11}}
  - {id: ef_signsgd, compress: {kernels: 17, traffic: 24}, decompress: {kernels: 8, traffic: 13}}
  - {id: onebit, compress: {kernels: 38, traffic: 27}, decompress: {kernels: 8, traffic: 11.5}}
  - {id: signum, compress: {kernels: 9, traffic: 12.6}, decompress: {kernels: 6, traffic: 9}}

claims:
  speed_up:
    what: "Compressing two buckets compared with compressing each layer, nine compressors"
    claimed: "up to 3.83 times as fast"
    value: 3.83
    cause: "Bucketing saves kernel launches, for each tensor and for each gathered message. Our count omits host-device synchronization and Horovod's overhead per message. Per-layer compression is therefore slower in the paper than here."
  scaling:
    what: "Scaling factor with merged compression"
    claimed: "up to 99 % (FP16, NVLink)"
    value: 99
    cause: "On NVLink, half-precision messages take much less time than the backward pass. Only the compressor and the last message are not overlapped."
  pcie:
    what: "Scaling factors of ResNet-101 on 8 GPUs over PCIe, merged"
    claimed: "38 to 90 %, uncompressed 53 %"
    cause: "The uncompressed 53 % sets the link's rate, so only the compressors are predicted. That rate is far below PCIe's own, because it stands for all that slowed their uncompressed training. The predictions omit host-device synchronization, Horovod's overhead per message, and the compute slowdown from overlap."
