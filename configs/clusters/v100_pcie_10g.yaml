# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: v100_pcie_10g
description: "nodes of 4 V100 on PCIe, 10 Gbit/s Ethernet with TCP between them"
source: "an assumed cluster with 4 V100 a node on PCIe 3.0; network as ethernet_10g"

accelerator: v100
gpus_per_node: 4
transport: tcp
node_link: pcie
network:
  alpha_us: 30.3                 # as ethernet_10g
  gbps: 10
node:
  alpha_us: 5.7                  # a step of a ring over PCIe, Simple protocol: github.com/NVIDIA/nccl, src/graph/tuning.cc
  gbps: 96                       # PCIe 3.0 x16, of which NCCL assumes 12 GB/s: src/graph/topo.h
