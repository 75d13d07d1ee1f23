# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: ethernet_1g
description: "1 Gbit/s Ethernet, TCP, one GPU per node"
source: "latency and rate measured on 1 Gbit/s Ethernet by the authors of gTop-k SGD (arXiv 1901.04359): 0.436 ms, 9 ns per byte"

transport: tcp
network:
  alpha_us: 436                  # per message, as published
  gbps: 0.889                    # 8 / 9 ns, as published
