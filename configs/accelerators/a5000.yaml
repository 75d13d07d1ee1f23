# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: a5000
description: NVIDIA RTX A5000 (2021)
base: a10
fitted: false

peak_flops: 55.6e12
memory_bytes: 24GiB
memory_bytes_per_s: 768e9
bf16: {peak_flops: 111.1e12}
fp32: {peak_flops: 27.8e12}
