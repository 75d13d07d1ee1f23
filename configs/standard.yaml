# SPDX-License-Identifier: Apache-2.0
# The standard ranking: twelve strategies on four models, where sending takes half, one and two backward passes.
#   mergewise run standard                        two local ranks over an emulated link, in about 35 minutes
#   srun -K -N4 mergewise run standard            several hosts over their real network
#   mergewise run standard --device cuda          all GPUs, over NCCL
name: standard

# The layers are simulated. Their times are a V100's, multiplied so that the calibrated link gives each ratio.
# The run therefore takes longer on a slower network. On a very fast one, the higher ratios are skipped.
workloads:
  - {model: resnet50, batch: 64, comm_ratio: [0.5, 1, 2]}
  - {model: inception_v3, batch: 64, comm_ratio: [0.5, 1, 2]}
  - {model: densenet121, batch: 64, comm_ratio: [0.5, 1, 2]}
  - {model: bert_base, batch: 64, comm_ratio: [0.5, 1, 2]}
compute: {mode: timed, accelerator: v100}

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
  - dear: {cap_bytes: tuned}
  - megatron: {distributed_optimizer: true, bucket_size: tuned}
  - priority
  - deferred_gather
# The strategy tuned chooses its cap in that model too. The chosen plan is measured.
search: model

ranks: all
link: {a_us: 500, gbps: 4, only_on_one_host: true}

iterations: {block: 1, max: 10}
