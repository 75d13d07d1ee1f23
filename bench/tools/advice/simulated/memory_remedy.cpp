// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/simulated/memory_remedy.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/text.hpp"
#include "bench/tools/simulator/sharding/peak_memory.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

constexpr int kMostAdvisedRanks = 1024;
constexpr std::int64_t kShortestAdvisedSequence = 128;

// Returns an option as the user would write it, which is as a flag or as a key of `memory`.
std::string memory_option(std::string name, const char* value, bool as_flag) {
  if (!as_flag) name = as_id(name);
  return as_flag ? fmt::format("`--{} {}`", name, value)
                 : fmt::format("`memory.{}: {}`", name, value);
}

// The job under FSDP's default, with checkpointing where the advice can set it.
struct SmallestJob {
  const Scenario* scenario;
  DType param_dtype;
  int node;  // Beyond one node, GPUs are added in multiples of this.
  bool has_flags;
  Profile profile = scenario->workload->profile;
  std::shared_ptr<const Model> model = scenario->workload->model;
  std::int64_t batch = scenario->workload->batch;
  MemoryConfig memory = scenario->workload->memory;

  [[nodiscard]] bool fits_on(int ranks) const {
    std::optional<Activations> activations;
    if (model) activations = activations_of(*model, batch, param_dtype, false, memory);
    PeakMemory peak = FsdpMemory(profile, activations, ranks, memory.sharded_weights())
                          .peak({.param_dtype = param_dtype,
                                 .reduce_dtype = profile.grad_dtype,
                                 .shard_ranks = ranks,
                                 .checkpointing = scenario->workload->has_known_blocks()});
    peak.available = gpu_of(*scenario)->memory_bytes;
    return leaves_headroom(peak);
  }
  [[nodiscard]] bool fits() const { return fits_on(scenario->ranks); }

  // Keeps the samples of a step. This and the next two functions return the change in words.
  std::string split_batch(std::int64_t divisor) {
    constexpr std::int64_t kMostMicroBatches = 1'000'000;
    profile.accumulation =
        static_cast<int>(std::min(profile.accumulation * (batch / divisor), kMostMicroBatches));
    batch = divisor;
    return fmt::format("a batch of {} and an accumulation of {}", batch, profile.accumulation);
  }
  std::string chunk_loss() {
    memory.loss = LossKind::kChunked;
    return fmt::format("a chunked loss ({})", memory_option("loss", "chunked", has_flags));
  }
  std::string use_flash() {
    memory.attention = AttentionKind::kFlash;
    return fmt::format("flash attention ({})", memory_option("attention", "flash", has_flags));
  }
};

// This and the next three functions return 0 or "" if nothing fits.
int fewest_ranks(const SmallestJob& job) {
  if (!job.fits_on(kMostAdvisedRanks)) return 0;
  for (int ranks = job.scenario->ranks + 1; ranks <= kMostAdvisedRanks; ++ranks) {
    if ((ranks < job.node || ranks % job.node == 0) && job.fits_on(ranks)) return ranks;
  }
  return 0;
}

std::string smaller_batch(const SmallestJob& job) {
  for (std::int64_t batch = job.batch / 2; batch > 0; --batch) {
    if (job.batch % batch != 0) continue;
    SmallestJob smaller = job;
    if (std::string change = smaller.split_batch(batch); smaller.fits()) return change;
  }
  return "";
}

// Changes the job only if it then fits.
std::string leaner_kernels(SmallestJob& job, int ranks) {
  if (!job.scenario->workload->is_language_model()) return "";
  const MemoryConfig own = job.memory;
  for (const auto& [chunks, flash] : {std::pair{true, false}, {false, true}, {true, true}}) {
    std::vector<std::string> changes;
    if (chunks) changes.push_back(job.chunk_loss());
    if (flash) changes.push_back(job.use_flash());
    if (job.memory != own && job.fits_on(ranks)) return join(changes, " and ");
    job.memory = own;
  }
  return "";
}

// Halves the job's sequences until it fits, and returns their length.
std::int64_t shorten_sequences(SmallestJob& job, int ranks) {
  const SimulatedWorkload& workload = *job.scenario->workload;
  if (workload.model->recorded) return 0;  // Its shapes hold for one length.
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
  if (job.batch > 1) changes.push_back(job.split_batch(1));
  for (const int ranks : {job.scenario->ranks, kMostAdvisedRanks}) {
    if (!job.fits_on(ranks)) changes.push_back(leaner_kernels(job, ranks));
  }
  std::erase(changes, "");
  if (!job.fits_on(kMostAdvisedRanks)) {
    changes.push_back(
        fmt::format("a sequence length of {}", shorten_sequences(job, kMostAdvisedRanks)));
  }
  if (!job.fits()) {
    const int ranks = fewest_ranks(job);
    if (ranks == 0) return "";
    changes.push_back(counted(ranks, "GPU"));
  }
  return join(changes, ", and ");
}

std::string memory_remedy(const SmallestJob& job) {
  constexpr const char* kHopeless =
      "More GPUs do not help, so take GPUs with more memory, or add tensor or pipeline "
      "parallelism.";
  const SimulatedWorkload& workload = *job.scenario->workload;
  const int ranks = fewest_ranks(job);
  if (!workload.model) {
    return ranks == 0
               ? kHopeless
               : fmt::format(
                     "Take at least {} GPUs, and more for the activations, which are unknown.",
                     ranks);
  }
  SmallestJob leaner = job;
  std::vector<std::string> ways{smaller_batch(job), leaner_kernels(leaner, job.scenario->ranks)};
  std::erase(ways, "");
  if (ways.empty() && (job.batch > 1 || ranks == 0)) {
    // A smaller batch is not worth naming if it needs as many GPUs.
    SmallestJob single = job;
    single.split_batch(1);
    const int fewer = fewest_ranks(single);
    if (ranks == 0 || (fewer > 0 && fewer < ranks) ||
        !leaner_kernels(single, job.scenario->ranks).empty())
      ways.push_back(combined_changes(job));
  }
  if (ranks > 0) ways.push_back(counted(ranks, "GPU"));
  SmallestJob shorter = job;
  if (const std::int64_t length = shorten_sequences(shorter, job.scenario->ranks); length > 0) {
    const std::string way = fmt::format("a sequence length of {}", length);
    add_if_new(ways, way);
  }
  std::erase(ways, "");
  if (ways.empty() && workload.model->recorded) {
    return "More GPUs do not help, so try shorter or smaller inputs, or take GPUs with more "
           "memory.";
  }
  if (ways.empty()) return kHopeless;
  return fmt::format("Under FSDP{}, it would fit with {}.",
                     workload.has_known_blocks() ? " with checkpointing" : "",
                     join(ways, ", or with "));
}

std::string memory_assumptions(const SimulatedWorkload& workload, bool has_flags) {
  const MemoryConfig& given = workload.memory;
  std::vector<std::string> assumed;
  if (workload.is_language_model()) {
    if (!given.loss) assumed.push_back(memory_option("loss", "fp32", has_flags));
    if (!given.attention) assumed.push_back(memory_option("attention", "masked", has_flags));
  }
  if (given.ddp_weights(workload.profile.grad_dtype) != given.sharded_weights()) {
    assumed.emplace_back("bf16 weights under DDP but fp32 weights under FSDP");
  } else if (!given.weight_dtype) {
    assumed.push_back(memory_option("weight-dtype", "fp32", has_flags));
  }
  assumed.insert(assumed.end(), {"eager execution", "fused Adam"});
  return fmt::format("The memory assumes {}. `nvidia-smi` shows more{}.", join_with_and(assumed),
                     workload.model ? ", and a compiled job can need half" : "");
}

}  // namespace

void explain_memory(SettingAdvice& advice, const Job& job) {
  const Scenario scenario = job.scenario();
  Question& asked = advice.question;
  const Candidate& baseline = asked.candidates[asked.baseline.value()];
  if (!baseline.peak) return;
  const bool is_small =
      2 * baseline.peak->needed() <= static_cast<double>(baseline.peak->available.value());
  if (is_small && advice.outcome != AdviceOutcome::kShard) return;
  if (!asked.assumptions.empty()) asked.assumptions += " ";
  asked.assumptions += memory_assumptions(*scenario.workload, job.uses_flags);
  if (advice.choice.advised || !advice.action.empty()) return;
  const bool names_no_node = job.uses_flags && !job.is_given(JobInput::kCluster) &&
                             !job.is_given(JobInput::kNodes) &&
                             !job.is_given(JobInput::kGpusPerNode);
  const Profile& profile = scenario.workload->profile;
  advice.action =
      memory_remedy({&scenario,
                     baseline.shards() ? baseline.sharding().param_dtype
                                       : profile.param_dtype.value_or(profile.grad_dtype),
                     names_no_node ? 1 : scenario.network->cluster.gpus_per_node, job.uses_flags});
}

}  // namespace mergewise
