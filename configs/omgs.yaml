# SPDX-License-Identifier: Apache-2.0
# OMGS-SGD's own job: ResNet-50 with top-k on 16 GPUs and 1 Gbit/s Ethernet, in about a minute.
# It is published as 1.31 times as fast as one bucket. papers/omgs.yaml has the inputs and their source.
name: omgs
description: Measures the job of OMGS-SGD's paper.

# The modeled layers are scaled to the published passes, and the cost of top-k to its published time for one bucket.
workloads:
  - {profile: profiles/omgs.json}
compute: {compressors: simulated}
compressors: [{topk: {density: 0.001}}]
strategies: [single, wfbp, ddp, omgs, robust]

# Two ranks stand for the 16 GPUs. On this link, their all-gather has the authors' latency, and takes the published time
# for one bucket. So the link, and the ratio in the output, say nothing about uncompressed gradients. No time is stretched.
ranks: [2]
link: {a_us: 3400, gbps: 0.005191}

iterations: {block: 1, max: 10}
