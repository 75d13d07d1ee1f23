# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: omgs_ethernet_10g
description: "10 Gbit/s Ethernet: the sparse all-gather costs that OMGS-SGD's authors assumed"
source: "constants beside the planner that MG-WFBP and ddl-benchmarks share: github.com/HKBU-HPML/ddl-benchmarks, mgwfbp/utils.py; two messages (values, indices) of a + b x for the x bytes received in all: of the m bytes that one rank contributes to both, 2 a + b P m; as published, not checked: the slopes are faster than the wire"

transport: tcp
all_gather:
  - {ranks: 2, a_us: 30, b_ns_per_byte: 0.114}      # 2 x 15 us, 2 x 0.057 ns
  - {ranks: 4, a_us: 72, b_ns_per_byte: 0.44}       # 2 x 36 us, 4 x 0.11 ns
  - {ranks: 8, a_us: 170, b_ns_per_byte: 1.12}      # 2 x 85 us, 8 x 0.14 ns
  - {ranks: 16, a_us: 280, b_ns_per_byte: 3.2}      # 2 x 140 us, 16 x 0.2 ns
