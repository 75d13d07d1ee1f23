# SPDX-License-Identifier: Apache-2.0
# The peaks are NVIDIA's dense rates with fp32 sums. The achieved fractions are those of a100.yaml.
# No published timing was compared with this file.
schema: mergewise/accelerator/1
name: rtx5090
description: NVIDIA GeForce RTX 5090 (2025), TF32 GEMMs on fp32 tensors, or bf16

arithmetic: tf32
peak_flops: 104.8e12
flops_fraction: 0.6
memory_bytes: 32GiB
memory_bytes_per_s: 1792e9
bandwidth_fraction: 0.7
layer_overhead_ns: 30000
node_gbps: 192                   # assumed: half of PCIe 5.0's 48 GB/s, since GeForce cards copy through the host's memory

achieved:
  conv: {flops: 0.22}
  conv_square: {flops: 0.35}
  attention: {flops: 0.3}
  norm: {bandwidth: 0.65}
  embedding: {bandwidth: 0.5}

bf16:
  peak_flops: 209.5e12
  flops_fraction: 0.65
  achieved: {attention: {flops: 0.5}}

fp32:                            # without tensor cores, at the same fractions as TF32
  peak_flops: 104.8e12
  flops_fraction: 0.6
