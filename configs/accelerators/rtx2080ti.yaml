# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: rtx2080ti
description: NVIDIA GeForce RTX 2080 Ti (2018), fp32 or fp16
base: t4
fitted: false

peak_flops: 13.4e12
memory_bytes: 10.7GiB
memory_bytes_per_s: 616e9
node_link: host
node_gbps: 48
fp16: {peak_flops: 53.8e12, flops_fraction: 0.85}
