# SPDX-License-Identifier: Apache-2.0
# On this link, sending the gradients takes about as long as the backward pass.
#   CONGESTION_CONTROL=reno ci/cluster.sh 2 1000mbit -- mergewise run configs/ranking/dense_densenet.yaml --interface eth0
name: dense_densenet
workloads:
  - {model: densenet121, batch: 96}
strategies: [ddp, wfbp, single, mg_wfbp, optimal, robust]
ranks: [2]
iterations: {block: 1, max: 10}
