# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: ddl_benchmarks_ethernet_10g
description: "10 Gbit/s Ethernet, 4 GPUs per node: the all-reduce costs that MG-WFBP's planner assumes in ddl-benchmarks"
source: "constants in github.com/HKBU-HPML/ddl-benchmarks (arXiv 2005.13247), mgwfbp/hv_distributed_optimizer.py; as published, not checked: to 16 ranks those of MG-WFBP, beyond they are set by hand"

transport: tcp
all_reduce:
  - {ranks: 2, a_us: 2.554691138304671, b_ns_per_byte: 0.09837548167872609}
  - {ranks: 4, a_us: 42.04298980348825, b_ns_per_byte: 0.20589360830118177}
  - {ranks: 8, a_us: 523.0272768511732, b_ns_per_byte: 0.8570746975492128}
  - {ranks: 16, a_us: 908.0981007148093, b_ns_per_byte: 0.7395651186836712}
  - {ranks: 32, a_us: 4042.9232364744146, b_ns_per_byte: 0.8643300782166769}    # 3 x 1347.6 us
  - {ranks: 64, a_us: 7042.9232364744146, b_ns_per_byte: 0.9643300782166769}    # 3 x 2347.6 us
