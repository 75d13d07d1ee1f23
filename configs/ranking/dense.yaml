# SPDX-License-Identifier: Apache-2.0
# On this link, sending the gradients takes about as long as the backward pass.
#   CONGESTION_CONTROL=reno ci/cluster.sh 2 4000mbit -- mergewise run configs/ranking/dense.yaml --interface eth0
name: dense
workloads:
  - {model: resnet50, batch: 96}
  - {model: inception_v3, batch: 64}
  - {model: bert_base, batch: 128, sequence_length: 128}
strategies: [ddp, wfbp, single, mg_wfbp, optimal, robust]
ranks: [2]
iterations: {block: 1, max: 10}
