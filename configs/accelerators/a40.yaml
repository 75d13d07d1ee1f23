# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: a40
description: NVIDIA A40 (2020)
base: a10
fitted: false

peak_flops: 74.8e12
memory_bytes: 45GiB
memory_bytes_per_s: 696e9
bf16: {peak_flops: 149.7e12}
fp32: {peak_flops: 37.4e12}
