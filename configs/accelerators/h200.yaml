# SPDX-License-Identifier: Apache-2.0
# The peaks are NVIDIA's dense rates with fp32 sums. The times and the fractions for bf16 are fitted to 14 eager
# steps on one H200 (docs/validation.md). The other fractions are those of h100.yaml.
schema: mergewise/accelerator/1
name: h200
description: NVIDIA H200 SXM (2024), TF32 GEMMs on fp32 tensors, or bf16
fitted: false

arithmetic: tf32
peak_flops: 494.7e12
flops_fraction: 0.35
memory_bytes: 140GiB             # what programs can use of the nominal 141 GB
memory_bytes_per_s: 4800e9
bandwidth_fraction: 0.7
host_per_tensor_ns: 100000       # with a Xeon at 2.1 GHz
layer_overhead_ns: 10000
node_gbps: 2966                  # NVLink: 18 links, for each of which NCCL assumes 20.6 GB/s
compression_bandwidth_fraction: 0.88  # measured with our fp16 kernel
network_gbps: 400                # for each GPU of NVIDIA's DGX
pcie_gbps: 384                   # PCIe 5.0 x16, of which NCCL assumes 48 GB/s

achieved:
  conv: {flops: 0.17}
  conv_square: {flops: 0.25}
  attention: {flops: 0.2}
  norm: {bandwidth: 0.65}
  embedding: {bandwidth: 0.5}

bf16:
  peak_flops: 989.4e12
  flops_fraction: 0.55
  achieved:
    conv: {flops: 0.35}
    conv_square: {flops: 0.5}
    attention: {flops: 0.3}
    linear: {bandwidth: 0.45}    # Most of its traffic is the casts around it.
    norm: {bandwidth: 0.85}

fp32:                            # without tensor cores, at the fractions of v100.yaml
  peak_flops: 67e12
  flops_fraction: 0.75
  achieved: {conv: {flops: 0.55}, conv_square: {flops: 1.5}, attention: {flops: 0.4}}
