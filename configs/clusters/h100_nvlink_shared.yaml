# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: h100_nvlink_shared
description: "nodes of 8 H100 with NVLink and NVSwitch that share one InfiniBand NDR adapter"
source: "NVIDIA's data sheets for the links of a box; what they achieve, and latencies, from NCCL's own model: github.com/NVIDIA/nccl, src/graph/topo.h and tuning.cc"

accelerator: h100
gpus_per_node: 8
transport: rdma
node_link: nvlink
network:
  alpha_us: 9.6                  # a step of a ring over the network, Simple protocol
  gbps: 400                      # one adapter for all: a cheaper node, assumed
node:
  alpha_us: 3.4                  # a step of a ring over NVLink, Simple protocol
  gbps: 2966                     # 18 links of 25 GB/s, of which NCCL assumes 20.6
