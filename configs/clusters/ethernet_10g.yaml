# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: ethernet_10g
description: "10 Gbit/s Ethernet, TCP, one GPU per node"
source: "rate by the standard; latency from the all-reduce latency of 908 us that was published for 16 nodes with github.com/HKBU-HPML/MG-WFBP"

transport: tcp
network:
  alpha_us: 30.3                 # 908 us / 30 messages of a ring of 16
  gbps: 10                       # IEEE 802.3ae
