# SPDX-License-Identifier: Apache-2.0
# The papers' networks: those that MG-WFBP, OMGS-SGD, MergeComp and their published codes train on ImageNet-size inputs,
# and BERT: 4 ranks over an emulated 10 Gbit/s Ethernet. quickstart.yaml explains the keys. On two cores about 40 minutes;
# results are written network by network.
#   mergewise run papers_networks
name: papers_networks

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

# A start-up of 220 us is what OSU's benchmark was published to measure on 4 nodes with 10 GbE from 12 KiB on
# (github.com/HKBU-HPML/MG-WFBP). Processors that cannot keep up with it make cases `machine_bound`: their times are those
# of this machine, not of the network. A machine with a few cores a rank does better.
link: {a_us: 220, gbps: 10}
iterations: {block: 3, max: 15, target: 0.05}
budget: 60m
seed: 1
