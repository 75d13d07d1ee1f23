# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: v100_pcie
description: "nodes of 8 V100 on PCIe, 100 Gbit/s InfiniBand between them"
source: "PCIe 3.0 x16 as the server of MergeComp's measurements has it (github.com/Crystal-wxy/mergeComp); what it achieves, and latencies, from NCCL's own model: github.com/NVIDIA/nccl, src/graph/topo.h and tuning.cc"

accelerator: v100
gpus_per_node: 8
transport: rdma
node_link: pcie
network:
  alpha_us: 9.6                  # as infiniband_100g; the server was a single node
  gbps: 100
node:
  alpha_us: 5.7                  # a step of a ring over PCIe, Simple protocol
  gbps: 96                       # PCIe 3.0 x16, of which NCCL assumes 12 GB/s
