# SPDX-License-Identifier: Apache-2.0
# The layers run as real GEMMs, at the batch that comes nearest to the ratio.
#   CONGESTION_CONTROL=reno ci/cluster.sh 2 500mbit -- mergewise run configs/ranking/priority_gemms.yaml --interface eth0
name: priority_gemms
workloads:
  - {model: densenet121, comm_ratio: 1.5}
strategies: [ddp, robust, priority]
compute: {mode: gemm}
ranks: [2]
iterations: {block: 1, max: 15, target: 0.0001}
