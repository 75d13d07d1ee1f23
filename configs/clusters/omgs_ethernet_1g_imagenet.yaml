# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: omgs_ethernet_1g_imagenet
description: "1 Gbit/s Ethernet: the sparse all-gather costs that OMGS-SGD's authors assumed for ImageNet"
source: "constants marked as those for ImageNet, beside the planner that MG-WFBP and ddl-benchmarks share: github.com/HKBU-HPML/ddl-benchmarks, mgwfbp/utils.py, messages below 1 MiB; of the m bytes that one rank contributes to two messages, 2 a + b P m"

transport: tcp
all_gather:
  - {ranks: 16, a_us: 3400, b_ns_per_byte: 272}     # 2 x 1.7 ms, 16 x 17 ns
