# SPDX-License-Identifier: Apache-2.0
schema: mergewise/cluster/1
name: aws_p4d
description: "AWS p4d: nodes of 8 A100 with 400 Gbit/s EFA, all-reduce measured on 16 ranks"
source: "in-place times of nccl-tests with NCCL 2.9.9 in the README of github.com/aws-samples/aws-efa-eks at 9d6557e; the instance type is inferred from the log"

accelerator: a100_40gb
gpus_per_node: 8
transport: rdma
node_link: nvlink
# Costs without measured points come from the formulas for these links, scaled to the nearest measurement.
network: {alpha_us: 9.6, gbps: 400}  # gbps: the instance's line rate
node: {alpha_us: 3.4, gbps: 1880}  # gbps: assumed

# Each point is [bytes, ns]. The bytes of an all-gather are those that one rank contributes.
all_reduce:
  - ranks: 16
    points: [[8, 175500], [16, 175500], [32, 175500], [64, 176300],
             [128, 176500], [256, 177300], [512, 178200], [1024, 195800],
             [2048, 217100], [4096, 246700], [8192, 261700], [16384, 265800],
             [32768, 271700], [65536, 284800], [131072, 305200], [262144, 308300],
             [524288, 423000], [1048576, 486300], [2097152, 666400], [4194304, 794300],
             [8388608, 1146500], [16777216, 1871900], [33554432, 3160700], [67108864, 5301100],
             [134217728, 8457400], [268435456, 13430000], [536870912, 24427000], [1073741824, 47420000],
             [2147483648, 93122000], [4294967296, 184216000]]
