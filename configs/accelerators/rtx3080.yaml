# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: rtx3080
description: NVIDIA GeForce RTX 3080 with 10 GB (2020)
base: rtx3090
fitted: false

peak_flops: 29.8e12
memory_bytes: 9.7GiB
memory_bytes_per_s: 760e9
bf16: {peak_flops: 59.5e12}
fp32: {peak_flops: 29.8e12}
