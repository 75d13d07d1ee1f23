# SPDX-License-Identifier: Apache-2.0
# Where sending takes 1.5 backward passes, the order of the buckets matters more than their boundaries.
#   CONGESTION_CONTROL=reno ci/cluster.sh 2 2gbit -- mergewise run configs/ranking/priority.yaml --interface eth0
name: priority
workloads:
  - {model: resnet50, batch: 64, comm_ratio: 1.5}
  - {model: inception_v3, batch: 64, comm_ratio: 1.5}
  - {model: densenet121, batch: 64, comm_ratio: 1.5}
  - {model: bert_base, batch: 64, comm_ratio: 1.5}
strategies: [ddp, robust, priority]
ranks: [2]
iterations: {block: 1, max: 10}
