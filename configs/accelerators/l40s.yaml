# SPDX-License-Identifier: Apache-2.0
# The peaks are NVIDIA's dense rates with fp32 sums. The achieved fractions are those of a100.yaml.
schema: mergewise/accelerator/1
name: l40s
description: NVIDIA L40S (2023), TF32 GEMMs on fp32 tensors, or bf16
fitted: false

arithmetic: tf32
peak_flops: 183e12
flops_fraction: 0.6
memory_bytes: 45GiB              # what programs can use of the nominal 48 GB
memory_bytes_per_s: 864e9
bandwidth_fraction: 0.7
host_per_tensor_ns: 220000       # as in a100.yaml
layer_overhead_ns: 30000
node_gbps: 192                   # PCIe 4.0 x16, of which NCCL assumes 24 GB/s

achieved:
  conv: {flops: 0.22}
  conv_square: {flops: 0.35}
  attention: {flops: 0.3}
  norm: {bandwidth: 0.65}
  embedding: {bandwidth: 0.5}

bf16:
  peak_flops: 362e12
  flops_fraction: 0.65
  # The large L2 cache keeps much of what casts and norms move.
  achieved:
    conv: {flops: 0.44}
    conv_square: {flops: 0.7}
    attention: {flops: 0.5}
    norm: {bandwidth: 1}
    linear: {bandwidth: 1}

fp32:                            # without tensor cores, at the same fractions as TF32
  peak_flops: 91.6e12
  flops_fraction: 0.6
