# SPDX-License-Identifier: Apache-2.0
# The whole suite: ResNet, Inception, DenseNet and BERT under every strategy, uncompressed, with int8 and with top-k, in one report.
#   mergewise run suite                  measures on two local ranks over an emulated link
#   mergewise run suite --device cuda    measures on the GPUs that are there
#   mergewise simulate suite             predicts three clusters
# It has no budget, so that a slower machine cuts no case short. docs/running.md compares the configs.
name: suite
description: Surveys every strategy, also with int8 and top-k. Unlike standard, it scales no model.

workloads:
  - {model: resnet50, batch: 64}
  - {model: inception_v3, batch: 64}
  - {model: densenet121, batch: 64}
  - {model: bert_base, batch: 32, sequence_length: 128}

# For `run`, these are all strategies that can be replayed.
strategies: all
compressors: [none, int8, topk]

# Only `mergewise run` reads these keys. Two ranks fit two cores, and the link is slow enough that it sets the pace.
ranks: [2]
link: {a_us: 1000, gbps: 4}
iterations: {block: 2, max: 10}
# mergecomp and tuned try their candidate plans in the calibrated performance model. The chosen plan is measured.
search: model

# Only `mergewise simulate` reads these keys.
clusters: [v100_pcie_10g, aws_p4d, h100_nvlink]
simulated_ranks: [64]
