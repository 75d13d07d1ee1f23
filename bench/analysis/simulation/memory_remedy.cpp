// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/simulation/memory_remedy.hpp"

#include "bench/analysis/sharding/peak_memory.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

constexpr int kMostAdvisedRanks = 1024;
constexpr std::int64_t kShortestAdvisedSequence = 128;

// The job under FSDP's default, with checkpointing where the advice can set it.
struct SmallestJob {
  const Scenario* scenario;
  DType param_dtype;
  std::shared_ptr<const Model> model;
  std::int64_t batch;

  [[nodiscard]] bool fits_on(int ranks) const {
    const SimulatedWorkload& workload = *scenario->workload;
    std::optional<Activations> activations;
    if (model) activations = activations_of(*model, batch, param_dtype, false);
    PeakMemory memory = FsdpMemory(workload.profile, activations, ranks)
                            .peak({.param_dtype = param_dtype,
                                   .reduce_dtype = workload.profile.grad_dtype,
                                   .shard_ranks = ranks,
                                   .checkpointing = workload.is_language_model()});
    memory.available = gpu_of(*scenario)->memory_bytes;
    return leaves_headroom(memory);
  }
};

// This and the next two functions return 0 if nothing fits.
int fewest_ranks(const SmallestJob& job) {
  if (!job.fits_on(kMostAdvisedRanks)) return 0;
  const int node = job.scenario->network->cluster.gpus_per_node;
  for (int ranks = job.scenario->ranks + 1; ranks <= kMostAdvisedRanks; ++ranks) {
    if ((ranks < node || ranks % node == 0) && job.fits_on(ranks)) return ranks;
  }
  return 0;
}

std::int64_t largest_batch(SmallestJob job) {
  std::int64_t fitting = 0;
  for (std::int64_t too_large = job.batch; fitting + 1 < too_large;) {
    job.batch = (fitting + too_large) / 2;
    (job.fits_on(job.scenario->ranks) ? fitting : too_large) = job.batch;
  }
  return fitting;
}

// Halves the job's sequences until it fits, and returns their length.
std::int64_t shorten_sequences(SmallestJob& job, int ranks) {
  const SimulatedWorkload& workload = *job.scenario->workload;
  for (std::int64_t length = workload.sequence_length / 2; length >= kShortestAdvisedSequence;
       length /= 2) {
    job.model =
        std::make_shared<const Model>(build_model(workload.model_id, {.sequence_length = length}));
    if (job.fits_on(ranks)) return length;
  }
  return 0;
}

// Returns "" if even a batch of 1 with short sequences on many GPUs is too large.
std::string combined_changes(SmallestJob job) {
  std::vector<std::string> changes;
  if (job.batch > 1) changes.emplace_back("a batch of 1");
  job.batch = 1;
  if (!job.fits_on(kMostAdvisedRanks)) {
    changes.push_back(
        fmt::format("a sequence length of {}", shorten_sequences(job, kMostAdvisedRanks)));
  }
  if (!job.fits_on(job.scenario->ranks)) {
    const int ranks = fewest_ranks(job);
    if (ranks == 0) return "";
    changes.push_back(counted(ranks, "GPU"));
  }
  return join(changes, " and ");
}

}  // namespace

std::string memory_remedy(const Scenario& scenario, DType param_dtype) {
  constexpr const char* kHopeless =
      "More GPUs do not help, so take GPUs with more memory, or add tensor or pipeline "
      "parallelism.";
  const SimulatedWorkload& workload = *scenario.workload;
  const SmallestJob job{&scenario, param_dtype, workload.model, workload.batch};
  const int ranks = fewest_ranks(job);
  if (!workload.model) {
    return ranks == 0
               ? kHopeless
               : fmt::format(
                     "Take at least {} GPUs, and more for the activations, which are unknown.",
                     ranks);
  }
  std::vector<std::string> ways;
  if (const std::int64_t batch = largest_batch(job); batch > 0)
    ways.push_back(fmt::format("a batch of {}", batch));
  SmallestJob shorter = job;
  if (const std::int64_t length = shorten_sequences(shorter, scenario.ranks); length > 0) {
    ways.push_back(fmt::format("a sequence length of {}", length));
  }
  if (ranks > 0) ways.push_back(counted(ranks, "GPU"));
  const std::string changes = ways.empty() ? combined_changes(job) : join(ways, ", or with ");
  if (changes.empty()) return kHopeless;
  return fmt::format("Under FSDP{}, it would fit with {}.",
                     workload.is_language_model() ? " with checkpointing" : "", changes);
}

}  // namespace mergewise
