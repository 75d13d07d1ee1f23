# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: a100_nvlink
description: "nodes of 8 A100 with NVLink and NVSwitch, InfiniBand HDR for each GPU between them (DGX A100)"
source: "NVIDIA's data sheets for the links of a box; what they achieve, and latencies, from NCCL's own model: github.com/NVIDIA/nccl, src/graph/topo.h and tuning.cc"

accelerator: a100
gpus_per_node: 8
transport: rdma
node_link: nvlink
network:
  alpha_us: 9.6                  # a step of a ring over the network, Simple protocol
  gbps: 1600                     # DGX A100 data sheet: 8 adapters of 200 Gbit/s
node:
  alpha_us: 3.4                  # a step of a ring over NVLink, Simple protocol
  gbps: 1880                     # 12 links of 25 GB/s, of which NCCL assumes 235 GB/s together
