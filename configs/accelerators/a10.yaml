# SPDX-License-Identifier: Apache-2.0
# The peaks are NVIDIA's dense rates with fp32 sums. The achieved fractions are those of a100.yaml.
schema: mergewise/accelerator/1
name: a10
description: NVIDIA A10 (2021), TF32 GEMMs on fp32 tensors, or bf16
fitted: false

arithmetic: tf32
peak_flops: 62.5e12
flops_fraction: 0.6
memory_bytes: 22.5GiB            # what programs can use of the nominal 24 GB
memory_bytes_per_s: 600e9
bandwidth_fraction: 0.7
host_per_tensor_ns: 220000       # as in a100.yaml
layer_overhead_ns: 30000
node_gbps: 192                   # PCIe 4.0 x16, of which NCCL assumes 24 GB/s

achieved:
  conv: {flops: 0.22}
  conv_square: {flops: 0.35}
  attention: {flops: 0.3}
  norm: {bandwidth: 0.65}
  concat: {bandwidth: 0.7}       # like the norm's, it includes PyTorch's slower kernels in 16 bits too
  embedding: {bandwidth: 0.5}

bf16:
  peak_flops: 125e12
  flops_fraction: 0.65
  achieved: {conv: {flops: 0.44}, conv_square: {flops: 0.7}, attention: {flops: 0.5}}

fp32:                            # without tensor cores, at the same fractions as TF32
  peak_flops: 31.2e12
  flops_fraction: 0.6
