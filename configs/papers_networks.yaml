# SPDX-License-Identifier: Apache-2.0
# Measures BERT and the ImageNet-size models of MG-WFBP, OMGS-SGD, MergeComp and their published code, on 4 ranks over
# emulated 10 Gbit/s Ethernet. quickstart.yaml explains the keys. It takes about 40 minutes on two cores.
# Results are written after each model.
#   mergewise run papers_networks
name: papers_networks
description: Measures BERT and the papers' models for ImageNet on emulated Ethernet.

# Batch sizes per rank that a V100 with 16 GB trains in fp32.
workloads:
  - {model: googlenet, batch: 64}
  - {model: resnet50, batch: 64}
  - {model: resnet101, batch: 32}
  - {model: resnet152, batch: 32}
  - {model: densenet161, batch: 32}
  - {model: densenet201, batch: 32}
  - {model: inception_v3, batch: 64}
  - {model: inception_v4, batch: 32}
  - {model: vgg16, batch: 32}
  - {model: bert_base, batch: 64, sequence_length: 64}
  - {model: bert_large, batch: 8, sequence_length: 64}

strategies: [wfbp, single, ddp, mg_wfbp, optimal]
compressors: [none]
ranks: [4]
device: cpu
collective: gloo
compute: {mode: timed, accelerator: v100}

# The latency of 220 us is a published OSU benchmark result for 4 nodes with 10 GbE, from 12 KiB on
# (github.com/HKBU-HPML/MG-WFBP). If the CPUs cannot keep up, cases are flagged `machine_bound`: this machine, not the link,
# determined their times. A machine with a few cores per rank does better.
link: {a_us: 220, gbps: 10}
iterations: {block: 3, max: 15, target: 0.05}
budget: 60m
seed: 1
