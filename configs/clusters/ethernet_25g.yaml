# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: ethernet_25g
description: "25 Gbit/s Ethernet, TCP, one GPU per node"
source: "rate by the standard; latency assumed to be that of ethernet_10g, since it is the operating system's more than the wire's"

transport: tcp
network:
  alpha_us: 30.3                 # assumed: as ethernet_10g
  gbps: 25                       # IEEE 802.3by
