# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: a6000
description: NVIDIA RTX A6000 (2020)
base: a10
fitted: false

peak_flops: 77.4e12
memory_bytes: 48GiB
memory_bytes_per_s: 768e9
bf16: {peak_flops: 154.8e12}
fp32: {peak_flops: 38.7e12}
