# SPDX-License-Identifier: Apache-2.0
# The peaks are NVIDIA's dense rates with fp32 sums. The achieved fractions are those of v100.yaml.
schema: mergewise/accelerator/1
name: t4
description: NVIDIA T4 (2018), fp32 or fp16
fitted: false

arithmetic: fp32
peak_flops: 8.1e12
flops_fraction: 0.75
memory_bytes: 15GiB              # what programs can use of the nominal 16 GB
memory_bytes_per_s: 300e9
bandwidth_fraction: 0.8
host_per_tensor_ns: 220000       # as in a100.yaml
layer_overhead_ns: 30000
node_gbps: 96                    # PCIe 3.0 x16, of which NCCL assumes 12 GB/s

achieved:
  conv: {flops: 0.55}
  conv_square: {flops: 1.5}
  attention: {flops: 0.4}
  norm: {bandwidth: 0.75}
  embedding: {bandwidth: 0.5}

fp16:                            # tensor cores; convolutions at the fractions of a100.yaml in TF32
  peak_flops: 65e12
  flops_fraction: 0.369          # at its 70 W, the card sustains 24 TFLOP/s in large GEMMs
  achieved: {conv: {flops: 0.22}, conv_square: {flops: 0.35}, attention: {flops: 0.28}, norm: {bandwidth: 0.85}}
