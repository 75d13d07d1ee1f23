# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: aws_p5
description: "AWS p5: nodes of 8 H100 with 3200 Gbit/s EFA, all-reduce measured on 16 ranks"
source: "in-place times of nccl-tests in github.com/KeitaW/p5-nccl-test-2024-07-19 at 1c78584: the median of two runs"

accelerator: h100
gpus_per_node: 8
transport: rdma
node_link: nvlink
# Costs without measured points come from the formulas for these links, scaled to the nearest measurement.
network: {alpha_us: 9.6, gbps: 3200}  # gbps: the instance's line rate
node: {alpha_us: 3.4, gbps: 3956}  # gbps: assumed

# Each point is [bytes, ns]. The bytes of an all-gather are those that one rank contributes.
all_reduce:
  - ranks: 16
    points: [[8, 63800], [16, 64370], [32, 64665], [64, 64665],
             [128, 65085], [256, 65085], [512, 65830], [1024, 67200],
             [2048, 71265], [4096, 77960], [8192, 81475], [16384, 85160],
             [32768, 85270], [65536, 93955], [131072, 102275], [262144, 102275],
             [524288, 111400], [1048576, 122350], [2097152, 148850], [4194304, 167850],
             [8388608, 201150], [16777216, 282350], [33554432, 437600], [67108864, 603550],
             [134217728, 874350], [268435456, 1465500], [536870912, 2600650], [1073741824, 4638150],
             [2147483648, 9139600], [4294967296, 17247000], [8589934592, 33577500], [17179869184, 66103500]]
