# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
# Its tensor cores are throttled as those of a GeForce card are, so it takes the fractions of rtx4090.yaml.
schema: mergewise/accelerator/1
name: l20
description: NVIDIA L20 (2023)
base: l40s
fitted: false

peak_flops: 59.8e12
memory_bytes: 45GiB
memory_bytes_per_s: 864e9
flops_fraction: 0.85
achieved: {conv: {flops: 0.75}, conv_square: {flops: 1}, attention: {flops: 0.3}}
bf16:
  peak_flops: 119.5e12
  flops_fraction: 0.85
  achieved: {conv: {flops: 0.75}, conv_square: {flops: 1}, attention: {flops: 0.5}}
fp32: {peak_flops: 59.8e12, achieved: {conv: {flops: 0.55}}}
