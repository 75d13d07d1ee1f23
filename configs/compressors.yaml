# SPDX-License-Identifier: Apache-2.0
# Measures every compressor, layer-wise and bucketed, over an emulated link that is slow enough for compression to matter:
#   mergewise run compressors
# docs/compressors.md explains what each sends, its options, and the report's columns.
name: compressors
description: Measures every compressor, layer-wise and bucketed, on a slow emulated link.
workloads:
  - {model: resnet50, batch: 64}
strategies: [wfbp, single, ddp, mergecomp, optimal]
# onebit and terngrad appear twice: with one scale per tensor (the default), and with one scale per bucket.
compressors:
  - none
  - fp16
  - int8
  - int4
  - topk
  - dgc
  - randk
  - qsgd
  - signsgd
  - ef_signsgd
  - onebit
  - {onebit: {scale: group}}
  - signum
  - terngrad
  - {terngrad: {scale: group}}
ranks: [4]
compute: {mode: timed, accelerator: v100}
link: {a_us: 1000, gbps: 10}
iterations: {block: 2, max: 10, target: 0.05}
budget: 25m
seed: 1
