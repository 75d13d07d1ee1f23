# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: omgs_ethernet_1g
description: "1 Gbit/s Ethernet: the sparse all-gather costs that OMGS-SGD's authors assumed"
source: "constants in the code of OMGS-SGD (INFOCOM 2020): github.com/HKBU-HPML/OMGS-SGD, utils.py, which charges two messages (values, indices) of a + b x for the x bytes received in all: of the m bytes that one rank contributes to both, 2 a + b P m"

transport: tcp
all_gather:
  - {ranks: 2, a_us: 3200, b_ns_per_byte: 20}       # 2 x 1.6 ms, 2 x 10 ns
  - {ranks: 4, a_us: 5400, b_ns_per_byte: 52}       # 2 x 2.7 ms, 4 x 13 ns
  - {ranks: 8, a_us: 8000, b_ns_per_byte: 120}      # 2 x 4 ms, 8 x 15 ns
  - {ranks: 16, a_us: 22000, b_ns_per_byte: 272}    # 2 x 11 ms, 16 x 17 ns
