# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: mg_wfbp_infiniband_56g
description: "56 Gbit/s InfiniBand, 4 GPUs per node: the all-reduce costs that MG-WFBP's authors assumed"
source: "fitted lines in the code of MG-WFBP (arXiv 1912.09268): github.com/HKBU-HPML/MG-WFBP, distributed_optimizer.py; as published, not checked: 2 and 4 ranks share a node, and some slopes are faster than the wire"

transport: rdma
all_reduce:
  - {ranks: 2, a_us: 2.554691138304671, b_ns_per_byte: 0.09837548167872609}
  - {ranks: 4, a_us: 42.04298980348825, b_ns_per_byte: 0.20589360830118177}
  - {ranks: 8, a_us: 97.5367204301171, b_ns_per_byte: 0.30568230536676206}
  - {ranks: 16, a_us: 235.83677659915685, b_ns_per_byte: 0.40594787739537565}
