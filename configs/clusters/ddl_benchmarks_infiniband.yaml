# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: ddl_benchmarks_infiniband
description: "InfiniBand, 4 GPUs per node: the all-reduce costs that MG-WFBP's planner assumes in ddl-benchmarks"
source: "constants in github.com/HKBU-HPML/ddl-benchmarks (arXiv 2005.13247), mgwfbp/hv_distributed_optimizer.py; as published, not checked: called those of 56 Gbit/s, and used for 100 Gbit/s too; to 8 ranks those of MG-WFBP, beyond they are set by hand"

transport: rdma
all_reduce:
  - {ranks: 2, a_us: 2.554691138304671, b_ns_per_byte: 0.09837548167872609}
  - {ranks: 4, a_us: 42.04298980348825, b_ns_per_byte: 0.20589360830118177}
  - {ranks: 8, a_us: 97.5367204301171, b_ns_per_byte: 0.30568230536676206}
  - {ranks: 16, a_us: 707.5103297974746, b_ns_per_byte: 0.40594787739537565}    # 3 x 235.8 us
  - {ranks: 32, a_us: 406.32079996292579, b_ns_per_byte: 0.49069859294659595}   # 1.5 x 0.327 ns
  - {ranks: 64, a_us: 806.32079996292579, b_ns_per_byte: 0.58883831153591514}   # 1.8 x 0.327 ns
