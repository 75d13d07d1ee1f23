# SPDX-License-Identifier: Apache-2.0
# MG-WFBP's own job: GoogLeNet on 8 nodes with one K80 each and 10 GbE, in about a minute.
# Its authors measured 1.20 times the throughput of wfbp, and 1.36 times that of one bucket (github.com/hclhkbu/B-Caffe).
name: mg_wfbp
description: Measures the job of MG-WFBP's paper.

# The modeled layers are scaled to the published throughput of one node. papers/mg_wfbp.yaml has the inputs.
workloads:
  - {profile: profiles/mg_wfbp.json}
strategies: [wfbp, single, ddp, mg_wfbp, robust]

# Two ranks stand for the 8 nodes. On this link, an all-reduce takes what the published throughputs of wfbp and of one
# bucket imply for those nodes. No time is stretched.
ranks: [2]
link: {a_us: 917.5, gbps: 2.273}

iterations: {block: 1, max: 10}
