# SPDX-License-Identifier: Apache-2.0
# On this link, sending the largest 1 % of the gradients takes about as long as the backward pass.
#   CONGESTION_CONTROL=reno ci/cluster.sh 2 100mbit -- mergewise run configs/ranking/topk.yaml --interface eth0
name: topk
workloads:
  - {model: resnet50, batch: 96}
  - {model: inception_v3, batch: 64}
  - {model: bert_base, batch: 128, sequence_length: 128}
strategies: [ddp, wfbp, single, omgs, mergecomp, optimal, robust]
compressors: [{topk: {density: 0.01}}]
search: model
# The budget bounds the calibration of uncompressed all-reduces, which no case sends.
budget: 12m
ranks: [2]
iterations: {block: 1, max: 10}
