# SPDX-License-Identifier: Apache-2.0
# The peaks are NVIDIA's dense rates with fp32 sums. The achieved fractions are those of h100.yaml.
schema: mergewise/accelerator/1
name: b200
description: NVIDIA B200 of an HGX board (2025), TF32 GEMMs on fp32 tensors, or bf16
fitted: false

arithmetic: tf32
peak_flops: 1125e12
flops_fraction: 0.35
memory_bytes: 179GiB             # what programs can use of the nominal 180 GB
memory_bytes_per_s: 7700e9
bandwidth_fraction: 0.7
host_per_tensor_ns: 220000       # as in a100.yaml
layer_overhead_ns: 30000
node_gbps: 5774                  # NVLink: 18 links, for each of which NCCL assumes 40.1 GB/s
network_gbps: 400                # for each GPU of NVIDIA's DGX
pcie_gbps: 384                   # PCIe 5.0 x16, of which NCCL assumes 48 GB/s

achieved:
  conv: {flops: 0.17}
  conv_square: {flops: 0.25}
  attention: {flops: 0.2}
  norm: {bandwidth: 0.65}
  embedding: {bandwidth: 0.5}

bf16:
  peak_flops: 2250e12
  flops_fraction: 0.55
  achieved: {conv: {flops: 0.35}, conv_square: {flops: 0.5}, attention: {flops: 0.3}, norm: {bandwidth: 0.85}}

fp32:                            # without tensor cores, at the fractions of v100.yaml
  peak_flops: 75e12
  flops_fraction: 0.75
  achieved: {conv: {flops: 0.55}, conv_square: {flops: 1.5}, attention: {flops: 0.4}}
