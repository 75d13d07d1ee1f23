# SPDX-License-Identifier: Apache-2.0
# The rates are the data sheet's, and the memory is what programs can use.
schema: mergewise/accelerator/1
name: h100_nvl
description: NVIDIA H100 NVL (2023), a PCIe card
base: h100
fitted: false

peak_flops: 417.5e12
memory_bytes: 93GiB
memory_bytes_per_s: 3900e9
bf16: {peak_flops: 835.5e12}
fp32: {peak_flops: 60e12}
node_link: pcie
node_gbps: 384
throughput: []
