# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: infiniband_100g
description: "100 Gbit/s InfiniBand (EDR), one GPU per node"
source: "rate by the InfiniBand Trade Association's roadmap; latency of NCCL's own model of a network, github.com/NVIDIA/nccl, src/graph/tuning.cc"

transport: rdma
network:
  alpha_us: 9.6                  # a step of a ring over the network, Simple protocol
  gbps: 100                      # 4 lanes of 25 Gbit/s of data
