#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Detects: a slower network between the GPUs of THE CLUSTER, or one slow node among those that Slurm picks.
# It measures NCCL's all-reduce of 4 bytes to 256 MiB between two nodes, and no compute. DEVICE=cpu measures TCP instead.
# Submit it every night from cron, in a directory that the nodes share. Slurm sends an email when a size gets slower.
# Ask for all GPUs of a node, with one task each, so that the data cross every network adapter.
#SBATCH --nodes=2 --ntasks-per-node=8 --gpus-per-node=8 --cpus-per-task=2 --exclusive --time=30 --mail-type=FAIL
set -e
# On two nodes, NCCL's trees send about half as much over the network as its ring, which can hide a slower link.
export NCCL_ALGO=Ring
mkdir -p "out/$SLURM_JOB_ID"
srun -K --cpus-per-task=2 mergewise calibrate --device "${DEVICE:-cuda}" --collectives all_reduce --variants back_to_back \
  --largest "${LARGEST:-256MiB}" --budget 5m -o "out/$SLURM_JOB_ID/network.json" --rendezvous "file:out/$SLURM_JOB_ID"
mergewise history add "out/$SLURM_JOB_ID" --label "$(date +%F)-$SLURM_JOB_ID"
mergewise history check --html history.html
