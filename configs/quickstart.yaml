# SPDX-License-Identifier: Apache-2.0
# A first run on any machine, in under three minutes on two cores:
#   mergewise run quickstart
# Four local processes train a simulated ResNet-50: the layer times model a V100, the emulated link is slower than
# the real connection between the processes, and the gradients are really sent.
name: quickstart
description: A template for your own config. Its comments explain the keys.

# The workload: a model from `mergewise list` with its batch size per rank, or {profile: FILE} with your own times.
workloads:
  - {model: resnet50, batch: 64}

# The bucketing strategies to compare (see `mergewise list`). Options go like this: {ddp: {cap_bytes: 25MiB}}.
strategies: [wfbp, single, ddp, mg_wfbp, optimal]

# How gradients are compressed before they are sent. none: not at all.
compressors: [none]

# The number of processes. A list such as [2, 4] gives one case for each number.
ranks: [4]

# The device and the communication backend.
device: cpu
collective: gloo

# timed: simulated compute. Each layer waits for its modeled time on this accelerator (configs/accelerators/) and uses
# no CPU. gemm: runs the real GEMMs on this machine.
compute: {mode: timed, accelerator: v100}

# An emulated link: each all-reduce lasts at least a_us microseconds plus its bytes at gbps (1e9 bit/s). Slow enough
# that it, not this machine, is the bottleneck. Leave it out on a real cluster.
link: {a_us: 3000, gbps: 2.5}

# Iterations are measured in blocks of 5, at most 50 per strategy, fewer once the median is known to within 2 %.
iterations: {block: 5, max: 50, target: 0.02}

# The wall-clock time limit. When it is reached, the run stops and keeps the finished cases.
budget: 150s

# The seed determines the order of the strategies and the values of the gradients.
seed: 1
