# SPDX-License-Identifier: Apache-2.0
# The part of the suite that the README shows. It takes five minutes on two cores.
name: four_models
workloads:
  - {model: resnet50, batch: 64}
  - {model: inception_v3, batch: 64}
  - {model: densenet121, batch: 64}
  - {model: bert_base, batch: 32, sequence_length: 128}
strategies: [ddp, mg_wfbp, omgs, mergecomp, optimal]
compressors: [none, topk]
ranks: [2]
link: {a_us: 1000, gbps: 4}
iterations: {block: 2, max: 10}
search: model
