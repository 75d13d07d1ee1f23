# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: a4000
description: NVIDIA RTX A4000 (2021)
base: a10
fitted: false

peak_flops: 38.4e12
memory_bytes: 15.7GiB
memory_bytes_per_s: 448e9
bf16: {peak_flops: 76.7e12}
fp32: {peak_flops: 19.2e12}
