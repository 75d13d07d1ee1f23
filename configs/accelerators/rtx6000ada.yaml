# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: rtx6000ada
names: [RTX 6000 Ada Generation]
description: NVIDIA RTX 6000 Ada (2022)
base: l40s
fitted: false

peak_flops: 182e12
memory_bytes: 47.5GiB
memory_bytes_per_s: 960e9
bf16: {peak_flops: 364e12}
fp32: {peak_flops: 91.1e12}
