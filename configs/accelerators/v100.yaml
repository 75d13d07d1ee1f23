# SPDX-License-Identifier: Apache-2.0
# All tensors are fp32. A layer's pass takes its overhead plus the longer of its compute time and its memory time, each at
# the achieved fraction of the peak. If a model has a published throughput, all its times are then scaled to match it.
# docs/models.md explains how the numbers were found and how accurate they are.
schema: mergewise/accelerator/1
name: v100
description: NVIDIA Tesla V100 SXM2 (2017), fp32 or fp16
names: [V100-SXM2-32GB, V100-SXM2-32GB-LS, V100-SXM3-32GB, V100-PCIE-32GB, V100 32GB]

arithmetic: fp32
peak_flops: 15.7e12              # NVIDIA V100 data sheet, single precision, SXM2
flops_fraction: 0.75             # large GEMMs reach 0.88: 14 of 16 TFLOP/s, github.com/mli/transformers-benchmarks
memory_bytes: 32GiB              # the larger of the two models; the other has 16 GiB
memory_bytes_per_s: 900e9        # NVIDIA V100 data sheet, HBM2
bandwidth_fraction: 0.8          # assumed: streaming kernels commonly reach 0.75 to 0.9 of the data sheet's rate
host_per_tensor_ns: 220000       # as in a100.yaml
layer_overhead_ns: 30000         # assumed: a pass is some kernels of an eager framework, each 5 to 10 us to launch and drain
node_gbps: 960                   # NVLink, as in the cluster v100_nvlink
network_gbps: 50                 # for each GPU of NVIDIA's DGX
pcie_gbps: 96                    # PCIe 3.0 x16, of which NCCL assumes 12 GB/s

achieved:                        # round numbers fitted to the throughputs below, not measurements
  conv: {flops: 0.55}            # mostly 1x1: little arithmetic for each byte, and the weight gradient is a thin GEMM
  conv_square: {flops: 1.5}      # above 1: cuDNN's Winograd algorithms multiply 2.25 times less than is counted
  attention: {flops: 0.4}        # the GEMM of each head and sample is small
  norm: {bandwidth: 0.75}        # reductions over a batch need a second kernel
  concat: {bandwidth: 0.8}       # like the norm's, it includes PyTorch's slower kernels in 16 bits too
  embedding: {bandwidth: 0.5}    # gathers rows

fp16:                            # tensor cores, at the fractions that a100.yaml assumes for bf16
  peak_flops: 125e12
  flops_fraction: 0.65
  achieved: {conv: {flops: 0.44}, conv_square: {flops: 0.7}, attention: {flops: 0.5}}

throughput:                      # on one GPU; a model's times are scaled to match one of its entries
  - model: resnet50
    samples_per_s: 367
    batch: 112
    source: "PyTorch 21.03 container, fp32, DGX-1 16 GB: github.com/NVIDIA/DeepLearningExamples, ResNet50 v1.5"
  - model: resnet50
    samples_per_s: 348.6
    batch: 128
    source: "PyTorch 1.6, fp32, SXM2 16 GB: github.com/Oneflow-Inc/DLPerf, report v1.0 (2020)"
  - model: inception_v3
    samples_per_s: 273.2
    batch: 192
    without: AuxLogits           # tf_cnn_benchmarks builds no auxiliary head
    source: "TensorFlow 2.2, fp32, SXM3 32 GB: github.com/lambdal/lambda-tensorflow-benchmark (2020)"
  - model: densenet121
    samples_per_s: 223.9         # 71.47 ms an iteration
    batch: 16
    source: "PyTorch 0.3, CUDA 9.0, fp32: github.com/fastai/imagenet-fast, fp16/measure_fp16.ipynb (2018)"
  - model: bert_base
    samples_per_s: 42.7
    batch: 24
    sequence_length: 384
    without: cls.                # SQuAD: no pre-training heads
    update_passes: 20
    source: "PyTorch 22.09 container, SQuAD, fp32, SXM2 16 GB: github.com/lambdal/deeplearning-benchmark (2022-12-16)"
  - model: bert_large
    samples_per_s: 50
    batch: 32
    sequence_length: 128
    without: cls.                # 20 of 128 positions are predicted; 128 micro-batches make one update
    source: "PyTorch 21.11 container, fp32, DGX-1 32 GB: github.com/NVIDIA/DeepLearningExamples, BERT, phase 1"
  - model: bert_large
    samples_per_s: 12.4
    batch: 8
    sequence_length: 384
    without: cls.
    update_passes: 20
    source: "PyTorch 22.09 container, SQuAD, fp32, SXM2 16 GB: github.com/lambdal/deeplearning-benchmark (2022-12-16)"
  - model: vgg16
    samples_per_s: 191.6         # 83.5 ms an iteration
    batch: 16
    source: "PyTorch 0.3, fp32, Amazon p3: github.com/u39kun/deep-learning-benchmark (2018)"
  - model: resnet152
    samples_per_s: 117.2         # 136.5 ms
    batch: 16
    source: "PyTorch 0.3, fp32, Amazon p3: github.com/u39kun/deep-learning-benchmark (2018)"
  - model: densenet161
    samples_per_s: 112.3         # 142.5 ms
    batch: 16
    source: "PyTorch 0.3, fp32, Amazon p3: github.com/u39kun/deep-learning-benchmark (2018)"
  - model: inception_v4
    samples_per_s: 121.6
    batch: 48
    source: "TensorFlow 2.2, fp32, SXM3 32 GB: github.com/lambdal/lambda-tensorflow-benchmark (2020)"
