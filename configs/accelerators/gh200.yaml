# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: gh200
description: NVIDIA GH200 with 96 GB (2023)
names: [GH200 480GB, GH200 120GB, GH200 96GB]
base: h100
fitted: false

memory_bytes: 95GiB
memory_bytes_per_s: 4000e9
