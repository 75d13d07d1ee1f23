# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: a800
description: NVIDIA A800 SXM 80 GB (2022), an A100 with less NVLink
names: [A800-SXM4-80GB, A800 80GB PCIe, A800 80GB]
base: a100
fitted: false

node_gbps: 1253                  # 8 of the A100's 12 links
