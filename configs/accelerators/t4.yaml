# SPDX-License-Identifier: Apache-2.0
# The peaks are NVIDIA's dense rates with fp32 sums. The achieved fractions are those of v100.yaml.
# No published timing was compared with this file.
schema: mergewise/accelerator/1
name: t4
description: NVIDIA T4 (2018), fp32 or fp16

arithmetic: fp32
peak_flops: 8.1e12
flops_fraction: 0.75
memory_bytes: 15GiB              # what programs can use of the nominal 16 GB
memory_bytes_per_s: 300e9
bandwidth_fraction: 0.8
layer_overhead_ns: 30000
node_gbps: 96                    # PCIe 3.0 x16, of which NCCL assumes 12 GB/s

achieved:
  conv: {flops: 0.55}
  conv_square: {flops: 1.5}
  attention: {flops: 0.4}
  norm: {bandwidth: 0.75}
  embedding: {bandwidth: 0.5}

fp16:                            # tensor cores, at the fractions that a100.yaml assumes for bf16
  peak_flops: 65e12
  flops_fraction: 0.65
  achieved: {conv: {flops: 0.22}, conv_square: {flops: 0.35}, attention: {flops: 0.5}}
