# SPDX-License-Identifier: Apache-2.0
schema: mergewise/paper/1
name: mg_wfbp
title: "MG-WFBP: merging gradients wisely (2019)"
source: "Shi, Chu, Li: arXiv 1912.09268 (IEEE TPDS 2021) and arXiv 1811.11141 (INFOCOM 2019); github.com/HKBU-HPML/MG-WFBP, github.com/hclhkbu/B-Caffe"
assumptions:
  - "The latency alpha is the authors' published all-reduce latency for 16 nodes, divided by a ring's 30 messages. beta is the link's nominal rate, and additions are free. The authors' fitted costs are not used, because some are faster than the link."
  - "Layer times are modeled for a V100. The only trace that we have from the authors is GoogLeNet on a K80."
  - "Each node has one GPU. A collective costs the same whether or not it overlaps with compute."
  - "For GoogLeNet on a K80, the authors' trace gives each layer's share of the backward pass. The times are scaled to the published throughput of one node. The forward pass takes half as long as the backward pass, as in their simulator."

accelerator: v100
networks:
  - {model: googlenet, batch: 64}
  - {model: resnet50, batch: 32}
  - {model: resnet152, batch: 32}
  - {model: densenet161, batch: 32}
  - {model: densenet201, batch: 32}
  - {model: inception_v4, batch: 32}
  - {model: vgg16, batch: 32}
clusters: [ethernet_10g, infiniband_56g]
ranks: [4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048]
algorithms: [ring, double_tree_published, best]   # best: of ring, tree and halving-doubling, as simulations use it
cost_table: {cluster: ethernet_10g, ranks: [16, 1024]}

# The samples per second that github.com/hclhkbu/B-Caffe publishes for K80 GPUs on 10 GbE. MG-WFBP has 1210.88.
# `mergewise run mg_wfbp` measures this job.
job: {network: {model: googlenet, batch: 64}, nodes: 8, one_node: 163.36, wfbp: 1006.4, single: 889.28}

claims:
  costs:
    what: "Costs of an all-reduce by algorithm (table 2)"
    claimed: "double binary trees: b = beta + gamma, half of what a ring needs"
    fitted: "nothing"
    cause: "Each rank must send and receive 2 (P-1)/P of the data; the published row is below that, so simulations here give trees 2 beta + gamma."
  scaling:
    what: "4 to 2048 GPUs, simulated: MG-WFBP against WFBP and SyncEASGD"
    claimed: "much better scaling than both"
    fitted: "nothing"
    cause: "Where the latency is small, WFBP hides nearly all communication by itself. Where it is large, the rule makes one bucket, as SyncEASGD does."
  optimal:
    what: "4 to 2048 GPUs, simulated: MG-WFBP against the best contiguous buckets"
    claimed: "optimal buckets"
    fitted: "nothing"
    cause: "The rule is greedy and decides one bucket boundary at a time. When the latency is a large part of the backward pass, as in a ring of many GPUs, it puts all gradients into one bucket. A few buckets would still overlap most of the communication."
  k80:
    what: "GoogLeNet on nodes of one K80, 10 GbE: MG-WFBP predicted from WFBP and SyncEASGD"
    claimed: "the published throughputs"
    fitted: "the layer times to their run on one node, and the link to their runs of both baselines"
    cause: "a and b are fitted to the other two methods. The performance model omits the compute slowdown from overlap, the copies into buckets, and ranks that wait for each other. Real bucketing therefore gains less than predicted."
  over_wfbp:
    what: "Against WFBP, GoogLeNet with modeled layers, 8 nodes"
    claimed: "1.20 times as fast"
    value: 1.20
    fitted: "the layer times to their run on one node, and the link to their runs of both baselines"
    cause: "The model hides nearly all communication. It omits the compute slowdown from overlap, and ranks that wait for each other."
  over_single:
    what: "Against one bucket, GoogLeNet with modeled layers, 8 nodes"
    claimed: "1.36 times as fast"
    value: 1.36
    fitted: "the layer times to their run on one node, and the link to their runs of both baselines"
    cause: "The model hides nearly all communication. It omits the compute slowdown from overlap, and ranks that wait for each other."
