# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: h100_nvlink
description: "nodes of 8 H100 with NVLink and NVSwitch, InfiniBand NDR for each GPU between them (DGX H100)"
source: "NVIDIA's data sheets for the links of a box; what they achieve, and latencies, from NCCL's own model: github.com/NVIDIA/nccl, src/graph/topo.h and tuning.cc"

accelerator: h100
gpus_per_node: 8
transport: rdma
node_link: nvlink
network:
  alpha_us: 9.6                  # a step of a ring over the network, Simple protocol
  gbps: 3200                     # DGX H100 data sheet: 8 adapters of 400 Gbit/s
node:
  alpha_us: 3.4                  # a step of a ring over NVLink, Simple protocol
  gbps: 2966                     # 18 links of 25 GB/s, of which NCCL assumes 20.6
