# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: l40
description: NVIDIA L40 (2022)
base: l40s
fitted: false

peak_flops: 90.5e12
memory_bytes: 45GiB
memory_bytes_per_s: 864e9
bf16: {peak_flops: 181e12}
fp32: {peak_flops: 90.5e12}
