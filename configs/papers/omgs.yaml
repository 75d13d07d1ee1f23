# SPDX-License-Identifier: Apache-2.0
schema: mergewise/paper/1
name: omgs
title: "OMGS-SGD: merged gradient sparsification (2020)"
source: "Shi et al., Communication-Efficient Distributed Deep Learning with Merged Gradient Sparsification on GPUs, INFOCOM 2020; github.com/HKBU-HPML/OMGS-SGD"
assumptions:
  - "There are 16 GPUs on 1 Gbit/s Ethernet. Top-k has a density of 0.001, and sends 8 bytes for each selected value. All-gathers cost what the authors' planner assumes. It has two sets of constants, one of which is marked for ImageNet."
  - "Selecting from n values takes s n log2 n, with the authors' s for each GPU. Adding up the selected gradients is free, as in their model."
  - "The P102-100's layer times are the modeled V100 times, scaled by the data sheets' peak rates (15.7 against 10.1 TFLOP/s)."
  - "We chose the batch sizes."

density: 0.001
ranks: 16
accelerator: v100
clusters: [omgs_ethernet_1g, omgs_ethernet_1g_imagenet]
devices:
  - {name: P102-100, slower: 1.55, sort_s: 2.18896957e-10}
  - {name: V100, slower: 1, sort_s: 4.99671953e-10}
networks:
  - {model: resnet50, batch: 32}
  - {model: inception_v4, batch: 32}
  - {model: googlenet, batch: 32}
  - {model: vgg16, batch: 32}
  - {model: densenet161, batch: 32}

claims:
  layer_wise:
    what: "OMGS-SGD against layer-wise sparsification, 16 GPUs, 1 Gbit/s"
    claimed: "up to 31 % less time"
    value: 31
    cause: "Without bucketing, each tensor pays the authors' latency per message. Bucketing saves more if the model has more tensors or the latency is higher. The authors measured their own models, layers and code."
  single:
    what: "OMGS-SGD against sparsifying all gradients at once, 16 GPUs, 1 Gbit/s"
    claimed: "up to 31 % less time"
    value: 31
    cause: "With a high latency, the greedy rule merges nearly everything and gains little over one bucket, even where the optimum gains more. With a low latency, a few buckets overlap part of the selection and communication with the backward pass. The notes below the table give both gains for each set of constants."
