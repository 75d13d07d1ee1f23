# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: infiniband_56g
description: "56 Gbit/s InfiniBand (FDR), one GPU per node"
source: "rate by the InfiniBand Trade Association; latency from the all-reduce latency of 236 us that was published for 16 nodes with github.com/HKBU-HPML/MG-WFBP"

transport: rdma
network:
  alpha_us: 7.86                 # 236 us / 30 messages of a ring of 16
  gbps: 54.5                     # 4 lanes of 14.0625 Gbit/s, 64 of 66 bits are data
