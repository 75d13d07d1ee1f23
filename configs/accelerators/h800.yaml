# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: h800
description: NVIDIA H800 SXM (2023), an H100 with less NVLink
names: [H800 PCIe, H800 80GB]
base: h100
fitted: false

node_gbps: 1318                  # 8 of the H100's 18 links
