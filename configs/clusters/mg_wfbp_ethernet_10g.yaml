# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: mg_wfbp_ethernet_10g
description: "10 Gbit/s Ethernet, 4 GPUs per node: the all-reduce costs that MG-WFBP's authors assumed"
source: "fitted lines in the code of MG-WFBP (arXiv 1912.09268): github.com/HKBU-HPML/MG-WFBP, distributed_optimizer.py; as published, not checked: 2 and 4 ranks share a node, and some slopes are faster than the wire"

transport: tcp
all_reduce:
  - {ranks: 2, a_us: 2.554691138304671, b_ns_per_byte: 0.09837548167872609}
  - {ranks: 4, a_us: 42.04298980348825, b_ns_per_byte: 0.20589360830118177}
  - {ranks: 8, a_us: 523.0272768511732, b_ns_per_byte: 0.8570746975492128}
  - {ranks: 16, a_us: 908.0981007148093, b_ns_per_byte: 0.7395651186836712}
