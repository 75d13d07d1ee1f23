# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: infiniband_200g
description: "200 Gbit/s InfiniBand (HDR), one GPU per node"
source: "rate by the InfiniBand Trade Association's roadmap; latency of NCCL's own model of a network, github.com/NVIDIA/nccl, src/graph/tuning.cc"

transport: rdma
network:
  alpha_us: 9.6                  # a step of a ring over the network, Simple protocol
  gbps: 200                      # 4 lanes of 50 Gbit/s of data
