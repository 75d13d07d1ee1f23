# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
# Its tensor cores are throttled as those of a GeForce card are, so it takes the fractions of rtx4090.yaml.
schema: mergewise/accelerator/1
name: a10g
description: NVIDIA A10G (2021), as in AWS g5
base: a10
fitted: false

peak_flops: 35e12
memory_bytes: 22.5GiB
memory_bytes_per_s: 600e9
node_link: host                  # The GPUs of a g5 have no peer-to-peer access.
node_gbps: 48
flops_fraction: 0.85
achieved: {conv: {flops: 0.75}, conv_square: {flops: 1}, attention: {flops: 0.3}}
bf16:
  peak_flops: 70e12
  flops_fraction: 0.85
  achieved: {conv: {flops: 0.75}, conv_square: {flops: 1}, attention: {flops: 0.5}}
fp32: {peak_flops: 35e12, achieved: {conv: {flops: 0.55}}}
