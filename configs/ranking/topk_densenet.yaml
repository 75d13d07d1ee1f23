# SPDX-License-Identifier: Apache-2.0
# On this link, sending the largest 1 % of the gradients takes about as long as the backward pass.
#   CONGESTION_CONTROL=reno ci/cluster.sh 2 25mbit -- mergewise run configs/ranking/topk_densenet.yaml --interface eth0
name: topk_densenet
workloads:
  - {model: densenet121, batch: 96}
strategies: [ddp, wfbp, single, omgs, mergecomp, optimal, robust]
compressors: [{topk: {density: 0.01}}]
search: model
# The budget bounds the calibration of uncompressed all-reduces, which no case sends.
budget: 3m
ranks: [2]
iterations: {block: 1, max: 10}
