# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
# Its tensor cores are throttled as those of a GeForce card are, so it takes the fractions of rtx4090.yaml.
schema: mergewise/accelerator/1
name: h20
description: NVIDIA H20 with 96 GB (2024)
base: h100
fitted: false

peak_flops: 74e12
memory_bytes: 95GiB
memory_bytes_per_s: 4000e9
flops_fraction: 0.85
achieved: {conv: {flops: 0.75}, conv_square: {flops: 1}, attention: {flops: 0.3}}
bf16:
  peak_flops: 148e12
  flops_fraction: 0.85
  achieved: {conv: {flops: 0.75}, conv_square: {flops: 1}, attention: {flops: 0.5}}
fp32: {peak_flops: 44e12, achieved: {conv: {flops: 0.55}}}
throughput: []
