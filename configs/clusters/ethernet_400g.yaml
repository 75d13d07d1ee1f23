# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: ethernet_400g
description: "400 Gbit/s Ethernet with RDMA (RoCE), one GPU per node"
source: "rate by the standard; latency of NCCL's own model of a network, github.com/NVIDIA/nccl, src/graph/tuning.cc"

transport: rdma
network:
  alpha_us: 9.6                  # a step of a ring over the network, Simple protocol; assumed to hold for RoCE too
  gbps: 400                      # IEEE 802.3bs
