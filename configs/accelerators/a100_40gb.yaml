# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: a100_40gb
description: NVIDIA A100 SXM 40 GB (2020)
names: [A100-SXM4-40GB, A100-PCIE-40GB, A100 40G]
base: a100
fitted: false

memory_bytes: 40GiB
memory_bytes_per_s: 1555e9
