# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: ethernet_2_5g
description: "2.5 Gbit/s Ethernet, TCP, one GPU per node"
source: "rate by the standard; latency assumed to be that of ethernet_10g"

transport: tcp
network:
  alpha_us: 30.3                 # as in ethernet_10g
  gbps: 2.5                      # IEEE 802.3bz
