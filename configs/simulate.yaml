# SPDX-License-Identifier: Apache-2.0
# Predicts two models on clusters of growing size. Nothing is run, so it takes well under a second.
#   mergewise simulate simulate
# docs/advice.md explains what is computed, and docs/reference/config.md explains every key.
name: simulate
description: Predicts two models on clusters of growing size.

# As in a run config: {model, batch}, {file: MODEL.yaml} or {profile: FILE}. A model is simulated on each accelerator.
workloads:
  - {model: resnet50, batch: 64}
  - {model: bert_base, batch: 8, sequence_length: 128}
accelerators: [v100]

strategies: [wfbp, single, ddp, mg_wfbp, optimal]
compressors: [none]

# Ids in configs/clusters/ (see `mergewise list clusters`) or paths of your own descriptions.
clusters: [ethernet_10g]
ranks: [4, 16, 64, 256]
