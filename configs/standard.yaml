# SPDX-License-Identifier: Apache-2.0
# The standard ranking: thirteen strategies on four models, where sending takes one to two backward passes.
#   mergewise run standard                        two local ranks over an emulated link
#   srun -K -N4 mergewise run standard            several hosts over their real network
#   mergewise run standard --device cuda          all GPUs, over NCCL
#   mergewise simulate standard --gpu a100 --nodes 4 --gpus-per-node 2 --network-gbps 25    predicts it for a cluster
name: standard
description: The published ranking of the strategies, with each model scaled to the same communication load.

# At lower ratios, nearly every strategy hides everything, and they tie.
workloads:
  - {model: resnet50, batch: 64, comm_ratio: [1, 1.5, 2]}
  - {model: inception_v3, batch: 64, comm_ratio: [1, 1.5, 2]}
  - {model: densenet121, batch: 64, comm_ratio: [1, 1.5, 2]}
  - {model: bert_base, batch: 64, comm_ratio: [1, 1.5, 2]}
# On a slow network, the layers get longer until they give the ratio. A network that would need a shorter backward pass
# than this is slowed instead.
min_backward: 100ms
min_latency: 500us

# CPUs wait for a V100's layer times, which are scaled to the ratio. GPUs run the layers' real GEMMs and convolutions,
# as they do in the config `cluster`.
compute: {mode: timed, accelerator: v100}
compute_on_gpus: {mode: gemm, precision: mixed, priority: own, host: none, accelerator: h100}

# Each rival enters with the size or the cycle that the calibrated performance model finds best for the job.
strategies:
  - ddp
  - wfbp
  - single
  - tuned
  - horovod: {cycle_ns: tuned, completion: async}
  - mg_wfbp
  - optimal
  - robust
  - dear: {cap_bytes: tuned, prefetch: all}
  - megatron: {distributed_optimizer: true, bucket_size: tuned}
  - fsdp: {unit_bytes: tuned, reshard_after_forward: false, prefetch: all, reduce_scatter_buffers: all}
  - priority
  - deferred_gather
  # All entries above send only fp32. These two gather their weights in 16 bits, which needs mixed precision.
  - megatron: {distributed_optimizer: true, bucket_size: tuned, param_dtype: bf16}
  - fsdp: {unit_bytes: tuned, reshard_after_forward: false, prefetch: all, reduce_scatter_buffers: all, param_dtype: bf16}
# The strategy tuned chooses its cap in that model too. The chosen plan is measured.
search: model

ranks: all
link: {a_us: 500, gbps: 4, only_on_one_host: true, follows_batch: true}

iterations: {block: 1, max: 10}
