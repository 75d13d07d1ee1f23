# SPDX-License-Identifier: Apache-2.0
schema: mergewise/paper/1
name: omgs
title: "OMGS-SGD: merged gradient sparsification (2020)"
source: "Shi et al., Communication-Efficient Distributed Deep Learning with Merged Gradient Sparsification on GPUs, INFOCOM 2020; github.com/HKBU-HPML/OMGS-SGD"
assumptions:
  - "There are 16 GPUs on 1 Gbit/s Ethernet. Top-k has a density of 0.001, and sends 8 bytes for each selected value."
  - "The published times are those in a public plotting script that appears to be the first author's. Its repository is unknown. It also has VGG-16 and an LSTM, with 1.02 and 1.11 times, whose shapes we do not have."
  - "For the claims, modeled layers are scaled to the published passes. The cost of selection and the link's rate give the published times of one bucket. The latency is the authors' 3.4 ms for ImageNet."
  - "The other table is fitted to nothing, and tests no claim. Its all-gathers cost what the authors' planner assumes, with a latency of 3.4 or of 22 ms. The latter leaves merging nothing to gain."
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

# The times of top-k of all gradients at once, and the step of OMGS-SGD. `mergewise run omgs` measures the first job.
latency_ms: 3.4
published:
  resnet50:
    {network: {model: resnet50, batch: 32}, forward_ms: 90, backward_ms: 120, sparsify_ms: 137.6, exposed_ms: 318.5, omgs_step_ms: 507.1}
  inception_v4:
    {network: {model: inception_v4, batch: 32}, forward_ms: 305, backward_ms: 524, sparsify_ms: 236.8, exposed_ms: 535.7, omgs_step_ms: 1243.1}

claims:
  resnet50:
    what: "Against top-k of all gradients at once, ResNet-50, 16 GPUs"
    claimed: "1.31 times as fast"
    value: 1.31
    fitted: "both passes, the selection and the link to their run with one bucket"
    cause: "A few buckets overlap part of the communication with the backward pass and the selection. How much depends on the times of single layers, which are modeled."
  inception_v4:
    what: "Against top-k of all gradients at once, Inception-v4, 16 GPUs"
    claimed: "1.29 times as fast"
    value: 1.29
    fitted: "both passes, the selection and the link to their run with one bucket"
    cause: "The long backward pass hides nearly all communication in our model. The authors still had 194 ms exposed, and their figures do not say why."
  convergence:
    what: "Accuracy of a training with merged top-k"
    claimed: "converges nearly like dense training"
    fitted: "nothing"
    cause: "A replay has synthetic gradients, and trains nothing. The buckets decide which values a sparsifier sends, so they can change the result."
