# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: a30
description: NVIDIA A30 (2021)
base: a10
fitted: false

peak_flops: 82e12
memory_bytes: 23.5GiB
memory_bytes_per_s: 933e9
bf16: {peak_flops: 165e12}
fp32: {peak_flops: 10.3e12}
