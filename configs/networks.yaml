# SPDX-License-Identifier: Apache-2.0
# Measures three kinds of model: many small tensors (resnet50), a few huge ones (vgg16), and large equal blocks plus an
# embedding (bert_base). The emulated link is the same as in quickstart.yaml, which explains the keys.
#   mergewise run networks
name: networks
description: Measures a model with many small tensors, one with a few huge ones, and one with equal ones.

# Batch sizes per rank that a V100 with 16 GB trains in fp32.
workloads:
  - {model: resnet50, batch: 64}
  - {model: vgg16, batch: 32}
  - {model: bert_base, batch: 8, sequence_length: 128}

strategies: [wfbp, single, ddp, mg_wfbp, optimal]
compressors: [none]
ranks: [4]
device: cpu
collective: gloo
compute: {mode: timed, accelerator: v100}
link: {a_us: 3000, gbps: 2.5}
iterations: {block: 5, max: 50, target: 0.02}
budget: 15m
seed: 1
