# SPDX-License-Identifier: Apache-2.0
schema: mergewise/paper/1
name: mergecomp
title: "MergeComp: merged compression (2021)"
source: "Wang, Wu, Ng: arXiv 2103.15195; github.com/Crystal-wxy/mergeComp"
assumptions:
  - "A compressor costs a fixed time for each operation, and the time of its memory traffic at 720 GB/s (a V100's 900 GB/s, of which 0.8 are reached). Operations and traffic are counted in the published PyTorch code, residuals included."
  - "The time of an operation is fitted to ResNet-101's bars on PCIe alone, by the least absolute error. ResNet-50's bars are therefore a test."
  - "The rate of each PCIe link is taken from the authors' FP32 baseline of that model and number of GPUs. It is far below PCIe's own, because it stands for all that slowed their uncompressed training. NVLink has no such baseline, and keeps its nominal rate."
  - "Top-k selection takes s n log2 n, with the s that ddl-benchmarks publishes for the V100."
  - "Each of P gathered messages is decompressed and added up by itself, one after the other, as the published code does."
  - "Messages have Mergewise's sizes (docs/compressors.md). Rand-k sends no indices, and sign-SGD and Signum send no scale."
  - "Batches of 64; ResNet-50 on CIFAR-10 is taken as ResNet-50 on images of 128 pixels, which has the same arithmetic as the published variant for 32 pixels."
  - "Density 0.01 for top-k, rand-k and DGC; one node with 8 V100 GPUs."

accelerator: v100
operation_fitted_to: "ResNet-101, ImageNet"
memory_gb_per_s: 720
sort_s: 4.99671953e-10
density: 0.01
networks:
  - {model: resnet50, batch: 64, image_size: 128, as: "ResNet-50, CIFAR-10"}
  - {model: resnet101, batch: 64, as: "ResNet-101, ImageNet"}

# These are the cases that the claims refer to.
speed_up_of: {network: "ResNet-50, CIFAR-10", cluster: v100_pcie, ranks: 8, compressor: dgc}
scaling_of: {network: "ResNet-101, ImageNet", cluster: v100_nvlink, ranks: 4, compressor: fp16}
miss_of: {network: "ResNet-50, CIFAR-10", cluster: v100_pcie, ranks: 8, compressor: onebit}
# `mergewise run mergecomp` measures this case. Gloo cannot reach PCIe's latency, so the rate is fitted again for a longer one.
job: {network: "ResNet-50, CIFAR-10", cluster: v100_pcie, ranks: 2, latency_us: 200, stretch: 3}

# The scaling factors in percent, layer by layer and merged, of data/resnet50_results.png and data/resnet101_results.png in
# github.com/zhuangwang93/mergeComp. A program read the bars, to about one point.
published:
  - {network: "ResNet-50, CIFAR-10", cluster: v100_pcie, ranks: 2, fp32: 47.7,
     bars: {fp16: [52.8, 64.9], dgc: [29.2, 89.5], topk: [18.4, 19.3], randk: [37.0, 67.4], qsgd: [37.7, 71.2],
            ef_signsgd: [40.8, 83.2], signsgd: [47.7, 87.3], onebit: [31.8, 81.0], signum: [40.1, 83.2]}}
  - {network: "ResNet-101, ImageNet", cluster: v100_pcie, ranks: 2, fp32: 70.6,
     bars: {fp16: [73.1, 82.8], dgc: [51.8, 96.6], topk: [37.7, 38.0], randk: [59.2, 84.5], qsgd: [58.8, 87.2],
            ef_signsgd: [61.7, 92.6], signsgd: [68.6, 95.1], onebit: [51.2, 92.2], signum: [63.7, 92.6]}}
  - {network: "ResNet-50, CIFAR-10", cluster: v100_pcie, ranks: 4, fp32: 38.2,
     bars: {fp16: [49.9, 64.0], dgc: [26.5, 86.8], topk: [18.0, 19.3], randk: [31.8, 65.4], qsgd: [32.7, 50.4],
            ef_signsgd: [36.3, 74.1], signsgd: [42.1, 78.5], onebit: [25.4, 73.0], signum: [33.2, 75.0]}}
  - {network: "ResNet-101, ImageNet", cluster: v100_pcie, ranks: 4, fp32: 62.7,
     bars: {fp16: [68.6, 77.2], dgc: [47.6, 96.0], topk: [37.3, 38.2], randk: [55.7, 83.4], qsgd: [54.5, 74.5],
            ef_signsgd: [58.1, 89.0], signsgd: [61.7, 90.6], onebit: [48.7, 87.9], signum: [59.0, 89.5]}}
  - {network: "ResNet-50, CIFAR-10", cluster: v100_pcie, ranks: 8, fp32: 24,
     bars: {fp16: [37.2, 51.5], dgc: [18.0, 69.4], topk: [15.1, 18.7], randk: [22.2, 56.4], qsgd: [16.0, 17.5],
            ef_signsgd: [20.7, 54.9], signsgd: [22.2, 58.7], onebit: [17.1, 55.8], signum: [23.6, 62.9]}}
  - {network: "ResNet-101, ImageNet", cluster: v100_pcie, ranks: 8, fp32: 53.2,
     bars: {fp16: [64.4, 68.9], dgc: [35.9, 89.2], topk: [33.0, 37.5], randk: [43.8, 78.7], qsgd: [37.5, 40.9],
            ef_signsgd: [42.0, 77.8], signsgd: [44.5, 82.3], onebit: [34.8, 78.7], signum: [45.4, 82.8]}}
  - {network: "ResNet-50, CIFAR-10", cluster: v100_nvlink, ranks: 2, bars: {fp16: [89.7, 98.2]}}
  - {network: "ResNet-101, ImageNet", cluster: v100_nvlink, ranks: 2, bars: {fp16: [95.5, 98.7]}}
  - {network: "ResNet-50, CIFAR-10", cluster: v100_nvlink, ranks: 4, bars: {fp16: [87.3, 97.5]}}
  - {network: "ResNet-101, ImageNet", cluster: v100_nvlink, ranks: 4, bars: {fp16: [93.7, 98.9]}}
  - {network: "ResNet-50, CIFAR-10", cluster: v100_nvlink, ranks: 8, bars: {fp16: [74.3, 91.7]}}
  - {network: "ResNet-101, ImageNet", cluster: v100_nvlink, ranks: 8, bars: {fp16: [91.3, 95.3]}}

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
    what: "Merged against layer-wise DGC, ResNet-50, 8 GPUs, PCIe"
    claimed: "3.83 times as fast"
    value: 3.83
    fitted: "the link to their FP32 run, and the time of a compressor's operation to their ResNet-101 runs"
    cause: "Merging saves operations, for each tensor and for each gathered message. We give all operations one cost, although some wait for the GPU and others do not."
  scaling:
    what: "Scaling of merged FP16, ResNet-101, 4 GPUs, NVLink"
    claimed: "99 %"
    value: 99
    fitted: "the time of a compressor's operation to their runs of this model on PCIe"
    cause: "On NVLink, half-precision messages take much less time than the backward pass. Only the compressor and the last message are not overlapped."
  pcie:
    what: "Scaling of nine compressors, ResNet-50, 2 to 8 GPUs, PCIe"
    claimed: "15 to 90 %"
    fitted: "each link to their FP32 run, and the time of a compressor's operation to their ResNet-101 runs"
    cause: "One rate stands for the all-reduce and the all-gather. The predictions omit Horovod's overhead for each message, and the compute slowdown from overlap."
  over_fp32:
    what: "Merged DGC against FP32, ResNet-50, 8 GPUs, PCIe"
    claimed: "2.89 times as fast"
    value: 2.89
    fitted: "the link to their FP32 run, and the time of a compressor's operation to their ResNet-101 runs"
    cause: "The step of FP32 is an input, so only that of merged DGC is predicted."
  miss:
    what: "Merged against layer-wise OneBit, ResNet-50, 8 GPUs, PCIe"
    claimed: "3.26 times as fast"
    value: 3.26
    fitted: "the link to their FP32 run, and the time of a compressor's operation to their ResNet-101 runs"
    cause: "OneBit has the most operations, so one cost for all of them overstates its layer-wise step. On 8 GPUs, our merged steps are also too short for most compressors."
  convergence:
    what: "Accuracy of a training with merged compression"
    claimed: "no loss of accuracy"
    fitted: "nothing"
    cause: "A replay has synthetic gradients, and trains nothing. The buckets decide which values a sparsifier sends, so they can change the result."
