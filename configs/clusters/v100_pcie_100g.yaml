# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: v100_pcie_100g
description: "nodes of 4 V100 on PCIe, 100 Gbit/s InfiniBand between them"
source: "an assumed cluster with 4 V100 a node on PCIe 3.0; network as infiniband_100g"

accelerator: v100
gpus_per_node: 4
transport: rdma
node_link: pcie
network:
  alpha_us: 9.6                  # as infiniband_100g
  gbps: 100
node:
  alpha_us: 5.7                  # a step of a ring over PCIe, Simple protocol: github.com/NVIDIA/nccl, src/graph/tuning.cc
  gbps: 96                       # PCIe 3.0 x16, of which NCCL assumes 12 GB/s: src/graph/topo.h
