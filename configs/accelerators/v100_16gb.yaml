# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: v100_16gb
description: NVIDIA Tesla V100 SXM2 16 GB (2017)
names: [V100-SXM2-16GB, V100-PCIE-16GB]
base: v100

memory_bytes: 16GiB
