# SPDX-License-Identifier: Apache-2.0
# The peaks are NVIDIA's dense rates with fp32 sums. The achieved fractions are round numbers, fitted to
# ResNet-50 and BERT on the RTX 3090 and 4090 in github.com/lambdal/deeplearning-benchmark. They exceed those of an
# A100, because these tensor cores run at half their rate with fp32 sums, and so rarely wait for data.
schema: mergewise/accelerator/1
name: rtx3090
description: NVIDIA GeForce RTX 3090 (2020), TF32 GEMMs on fp32 tensors, or bf16

arithmetic: tf32
peak_flops: 35.6e12
flops_fraction: 0.85
memory_bytes: 24GiB
memory_bytes_per_s: 936e9
bandwidth_fraction: 0.7
host_per_tensor_ns: 220000       # as in a100.yaml
layer_overhead_ns: 30000
node_link: host                  # GeForce cards have no peer-to-peer, and copy through the host's memory
node_gbps: 48                    # fitted to published trainings on such cards

achieved:
  conv: {flops: 0.75}
  conv_square: {flops: 1}
  attention: {flops: 0.3}
  norm: {bandwidth: 0.65}
  concat: {bandwidth: 0.7}       # like the norm's, it includes PyTorch's slower kernels in 16 bits too
  embedding: {bandwidth: 0.5}

bf16:
  peak_flops: 71e12
  flops_fraction: 0.85
  achieved: {attention: {flops: 0.5}}

fp32:                            # without tensor cores, at assumed fractions
  peak_flops: 35.6e12
  flops_fraction: 0.6
  achieved: {conv: {flops: 0.55}}
