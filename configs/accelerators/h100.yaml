# SPDX-License-Identifier: Apache-2.0
# All tensors are fp32; GEMMs run in TF32, as in a100.yaml.
# docs/models.md explains how the numbers were found and how they are used.
schema: mergewise/accelerator/1
name: h100
description: NVIDIA H100 SXM (2022), TF32 GEMMs on fp32 tensors, or bf16
names: [H100 80GB HBM3, H100 PCIe, H100 80GB, H100 SXM]

arithmetic: tf32
peak_flops: 494.7e12             # NVIDIA H100 data sheet, TF32 tensor cores: 989.4e12 with sparsity, half of it dense
flops_fraction: 0.35             # BERT's GEMMs are more memory-bound than on the A100
memory_bytes: 80GiB              # NVIDIA H100 data sheet, SXM
memory_bytes_per_s: 3350e9       # NVIDIA H100 data sheet, SXM, HBM3
bandwidth_fraction: 0.7          # assumed, as in a100.yaml
host_per_tensor_ns: 220000       # as in a100.yaml
layer_overhead_ns: 30000         # assumed, as in v100.yaml
node_gbps: 2966                  # NVLink, as in the cluster h100_nvlink
network_gbps: 400                # for each GPU of NVIDIA's DGX
pcie_gbps: 384                   # PCIe 5.0 x16, of which NCCL assumes 48 GB/s

achieved:                        # round numbers fitted to the throughputs below, not measurements
  conv: {flops: 0.17}            # as in a100.yaml; the peak grew 3.2 times, the memory bandwidth 1.6 times
  conv_square: {flops: 0.25}
  attention: {flops: 0.2}        # the GEMM of each head and sample is small
  norm: {bandwidth: 0.65}        # as in a100.yaml
  embedding: {bandwidth: 0.5}

# TorchTitan publishes 6667 tokens/s per GPU for Llama-3-8B at batch 2, with FSDP on 8 GPUs, selective activation checkpointing
# and torch.compile, on an H100 with 500 W and 2.4 TB/s (github.com/pytorch/torchtitan). Nothing is scaled to that.
bf16:                            # as in a100.yaml
  peak_flops: 989.4e12           # NVIDIA H100 data sheet, bf16 tensor cores: 1979e12 with sparsity, half of it dense
  flops_fraction: 0.55           # assumed: less than on the A100, since the peak outgrew the memory bandwidth
  achieved:
    conv: {flops: 0.35}          # as in h200.yaml
    conv_square: {flops: 0.5}
    norm: {bandwidth: 0.85}
    attention: {flops: 0.3}      # assumed for FlashAttention-2, which does not use this GPU's new instructions

fp32:                            # without tensor cores, at the fractions of v100.yaml
  peak_flops: 67e12
  flops_fraction: 0.75
  achieved: {conv: {flops: 0.55}, conv_square: {flops: 1.5}, attention: {flops: 0.4}}

throughput:                      # on one GPU; a model's times are scaled to match one of its entries
  - model: resnet50
    samples_per_s: 1898
    batch: 640
    source: "PyTorch 24.03 container, TF32, SXM5 80 GB: github.com/lambdal/deeplearning-benchmark (2024-05-02)"
  - model: bert_base
    samples_per_s: 436
    batch: 172
    sequence_length: 384
    without: cls.                # SQuAD: no pre-training heads
    update_passes: 20            # an unfused Adam
    source: "PyTorch 24.03 container, SQuAD, TF32, SXM5 80 GB: github.com/lambdal/deeplearning-benchmark (2024-05-02)"
  - model: bert_large
    samples_per_s: 148
    batch: 64
    sequence_length: 384
    without: cls.
    update_passes: 20
    source: "PyTorch 24.03 container, SQuAD, TF32, SXM5 80 GB: github.com/lambdal/deeplearning-benchmark (2024-05-02)"
