# SPDX-License-Identifier: Apache-2.0
# The layers run as real GEMMs, which share two cores with the collectives.
#   CONGESTION_CONTROL=reno ci/cluster.sh 2 700mbit -- mergewise run ci/figures/real_gemms.yaml --interface eth0
name: real_gemms
workloads:
  - {model: densenet121, batch: 2}
strategies: [ddp, wfbp, single, mg_wfbp, optimal, robust]
compute: {mode: gemm}
ranks: [2]
iterations: {block: 1, max: 20, target: 0.0001}
