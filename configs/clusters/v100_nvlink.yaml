# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: v100_nvlink
description: "nodes of 8 V100 with NVLink, InfiniBand EDR between them (DGX-1)"
source: "NVIDIA's data sheets for the links of a box; what they achieve, and latencies, from NCCL's own model: github.com/NVIDIA/nccl, src/graph/topo.h and tuning.cc"

accelerator: v100
gpus_per_node: 8
transport: rdma
node_link: nvlink
network:
  alpha_us: 9.6                  # a step of a ring over the network, Simple protocol
  gbps: 400                      # DGX-1 data sheet: 4 adapters of 100 Gbit/s
node:
  alpha_us: 3.4                  # a step of a ring over NVLink, Simple protocol
  gbps: 960                      # 6 links of 25 GB/s, of which NCCL assumes 20
