# SPDX-License-Identifier: Apache-2.0
# All tensors are fp32; GEMMs run in TF32, which is cuDNN's default for fp32 tensors on this GPU.
# docs/models.md explains how the numbers were found and how they are used.
schema: mergewise/accelerator/1
name: a100
description: NVIDIA A100 SXM 80 GB (2020), TF32 GEMMs on fp32 tensors, or bf16
names: [A100-SXM4-80GB, A100-SXM-80GB, A100 80GB PCIe, A100-PCIE-80GB, A100 80GB]

arithmetic: tf32
peak_flops: 156e12               # NVIDIA A100 data sheet, TF32 tensor cores, dense
flops_fraction: 0.6              # large GEMMs reach 0.74: 116 of 156 TFLOP/s, github.com/mli/transformers-benchmarks
memory_bytes: 80GiB              # NVIDIA A100 data sheet, 80 GB SXM
memory_bytes_per_s: 2039e9       # NVIDIA A100 data sheet, 80 GB SXM
bandwidth_fraction: 0.7          # assumed: streaming kernels commonly reach 0.7 to 0.85 of the data sheet's rate
host_per_tensor_ns: 220000       # fitted to batch 12 in github.com/ryujaehun/pytorch-gpu-benchmark
layer_overhead_ns: 30000         # assumed, as in v100.yaml
node_gbps: 1880                  # NVLink, as in the cluster a100_nvlink
network_gbps: 200                # for each GPU of NVIDIA's DGX

achieved:                        # round numbers fitted to the throughputs below, not measurements
  conv: {flops: 0.22}            # thin GEMMs leave tensor cores idle; layout conversions come before and after
  conv_square: {flops: 0.35}     # more arithmetic for each byte; tensor cores have no Winograd algorithm
  attention: {flops: 0.3}        # the GEMM of each head and sample is small
  norm: {bandwidth: 0.65}        # reductions over a batch need a second kernel
  concat: {bandwidth: 0.7}       # like the norm's, it includes PyTorch's slower kernels in 16 bits too
  embedding: {bandwidth: 0.5}    # gathers rows

# TorchTitan publishes 2973 tokens/s per GPU for Llama-3-8B at batch 1, with FSDP on 64 GPUs and selective activation
# checkpointing (the performance page of github.com/pytorch/torchtitan). Nothing is scaled to that.
bf16:                            # Llama's default; kinds of layer that are not named achieve the fractions above
  peak_flops: 312e12             # NVIDIA A100 data sheet, bf16 tensor cores, dense
  flops_fraction: 0.65           # assumed; docs/validation.md compares the result with a published Llama training run
  achieved:
    conv: {flops: 0.44}          # fitted to published runs in channels-last, which need no layout conversions
    conv_square: {flops: 0.7}
    attention: {flops: 0.5}      # assumed for a fused kernel, of the FLOPs that the causal mask leaves

fp32:                            # without tensor cores, at the fractions of v100.yaml
  peak_flops: 19.5e12
  flops_fraction: 0.75
  achieved: {conv: {flops: 0.55}, conv_square: {flops: 1.5}, attention: {flops: 0.4}}

# DenseNet has no entry, because its published TF32 throughputs are limited by the host that launches the kernels. They are
# 160 images/s for DenseNet-121 and 90 for DenseNet-201, next to 330 for ResNet-50 (github.com/ryujaehun/pytorch-gpu-benchmark,
# SXM4 40 GB, PyTorch 20.10 container, batch 12). Every layer's pass takes about 100 us there, and a TITAN V is faster.
# The PCIe card of some entries has 24 % less memory bandwidth. Results for mixed precision belong under `bf16`.
throughput:                      # on one GPU; a model's times are scaled to match one of its entries
  - model: resnet50
    samples_per_s: 938
    batch: 256
    source: "PyTorch 21.03 container, TF32, DGX A100 80 GB: github.com/NVIDIA/DeepLearningExamples, ResNet50 v1.5"
  - model: resnet50
    samples_per_s: 1066.8
    batch: 640
    source: "PyTorch 22.09 container, TF32, SXM4 80 GB: github.com/lambdal/deeplearning-benchmark (2022-11-19)"
  - model: inception_v3
    samples_per_s: 627.4
    batch: 224
    without: AuxLogits           # tf_cnn_benchmarks builds no auxiliary head
    compare_only: true           # measured on the PCIe card: less bandwidth and power than the device described here
    source: "TensorFlow 1.15, TF32, PCIe 40 GB: github.com/lambdal/lambda-tensorflow-benchmark (2020-11-01)"
  - model: bert_base
    samples_per_s: 239.8
    batch: 172
    sequence_length: 384
    without: cls.                # SQuAD: no pre-training heads
    update_passes: 20            # an unfused Adam
    source: "PyTorch 22.09 container, SQuAD, TF32, SXM4 80 GB: github.com/lambdal/deeplearning-benchmark (2022-11-19)"
  - model: bert_large
    samples_per_s: 317
    batch: 128
    sequence_length: 128
    without: cls.                # 20 of 128 positions are predicted; 64 micro-batches make one update
    source: "PyTorch 21.11 container, TF32, DGX A100 80 GB: github.com/NVIDIA/DeepLearningExamples, BERT, phase 1"
  - model: bert_large
    samples_per_s: 75.6
    batch: 64
    sequence_length: 384
    without: cls.
    update_passes: 20
    source: "PyTorch 22.09 container, SQuAD, TF32, SXM4 80 GB: github.com/lambdal/deeplearning-benchmark (2022-11-19)"
  - model: vgg16
    samples_per_s: 503.6
    batch: 224
    compare_only: true           # measured on the PCIe card: less bandwidth and power than the device described here
    source: "TensorFlow 1.15, TF32, PCIe 40 GB: github.com/lambdal/lambda-tensorflow-benchmark (2020-11-01)"
  - model: inception_v4
    samples_per_s: 276.4
    batch: 56
    compare_only: true           # measured on the PCIe card: less bandwidth and power than the device described here
    source: "TensorFlow 1.15, TF32, PCIe 40 GB: github.com/lambdal/lambda-tensorflow-benchmark (2020-11-01)"
