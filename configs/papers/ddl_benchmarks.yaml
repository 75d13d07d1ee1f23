# SPDX-License-Identifier: Apache-2.0
schema: mergewise/paper/1
name: ddl_benchmarks
title: "Quantitative survey of distributed training (2020): MG-WFBP on RTX 2080 Ti"
source: "Shi et al., arXiv 2005.13247, github.com/HKBU-HPML/ddl-benchmarks, results of 2020-05-29"
assumptions:
  - "The compute time comes from the published throughput of one GPU. The forward pass takes one third of it. The backward pass is divided among the layers by their modeled RTX 2080 Ti times."
  - "An all-reduce costs a + b M, whether or not it overlaps with compute. The latency a includes Horovod's negotiation. Packing and the optimizer update are free."
  - "The authors' plan uses the cost constants in their code. A bucket with fewer than 8192 elements always takes the next tensor."

accelerator: rtx2080ti           # by a public summary of the paper; the repository does not name its GPU
sequence_length: 64              # of BERT: the default of the authors' script
min_elements: 8192
authors_costs:                   # by the table's name of the interconnect; the code knows two sets, chosen by --rdma
  - {interconnect: "10GbE with TCP/IP", cluster: ddl_benchmarks_ethernet_10g}
  - {interconnect: "100GbIB with RDMA", cluster: ddl_benchmarks_infiniband}
  - {interconnect: "100GbE with TCP/IP", cluster: ddl_benchmarks_infiniband}

claims:
  authors_plan:
    what: "Throughput of MG-WFBP on RTX 2080 Ti, with the plan that the authors' code would have made"
    claimed: "the published throughputs"
    fitted: "the layer times to their run on one GPU, and the link to their runs of both baselines"
    cause: "Predictions are too high because the performance model omits three costs: overlapped communication slows compute down, bucketing copies gradients into a buffer and back, and Horovod works in cycles. A prediction can be too low because a and b are fitted to throughputs that include those costs, and bucketing saves some of them. Where the published throughput is near that of a single bucket, the authors' code may have made fewer buckets than ours, since it used its own layer times."
  fitted_plan:
    what: "Throughput of MG-WFBP on RTX 2080 Ti, with a plan made from the fitted costs"
    claimed: "the published throughputs"
    fitted: "the layer times to their run on one GPU, and the link to their runs of both baselines"
    cause: "The same costs are omitted as with the authors' plan. Where both plans give the same throughput, the error comes from the performance model and not from the authors' constants. Near the optimum, a plan's speed hardly depends on the costs that it was made with."
