// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/memory_fit.hpp"

#include "bench/core/quantity.hpp"
#include "bench/core/table.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/resolve_model.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/tools/simulator/sharding/peak_memory.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

std::optional<Activations> kept_activations(const SimulatedWorkload& workload, bool autocast) {
  std::optional<Activations> all = activations_of(workload, autocast);
  if (!all || !workload.profile.checkpointing) return all;
  return FsdpMemory(workload.profile, all, 1).checkpointed();
}

PeakMemory peak_of(const CaseRecord& record, const MergePlan& plan,
                   const SimulatedWorkload& workload) {
  const Profile& profile = workload.profile;
  if (plan.sharding) return fsdp_memory(workload, *plan.sharding);
  if (plan.sharded_update)
    return zero_memory(profile, kept_activations(workload, false), record.job.ranks,
                       plan.zero_waits);
  return ddp_memory(workload);
}

// DeepSpeed's buckets alone have DDP's memory. Where that is too much, they get ZeRO-2's memory.
// Their time leaves out ZeRO's all-gather, so the record then gets a flag, and is not ranked.
PeakMemory fitted_peak(CaseRecord& record, const MergePlan& plan, const SimulatedWorkload& workload,
                       const KernelDevice& device) {
  PeakMemory memory = peak_of(record, plan, workload);
  memory.available = device.memory_bytes;
  if (lacks_zero_waits(plan) && record.job.ranks > 1 && memory.exceeds_gpu()) {
    memory =
        zero_memory(workload.profile, kept_activations(workload, false), record.job.ranks, true);
    memory.available = device.memory_bytes;
    record.outcome.flags.add(Flag::kGatherNotCounted);
  }
  return memory;
}

}  // namespace

std::optional<Activations> activations_of(const SimulatedWorkload& workload, bool autocast) {
  if (!workload.model) return std::nullopt;
  return activations_of(*workload.model, workload.batch, workload.profile.param_dtype.value(),
                        autocast, workload.memory);
}

PeakMemory ddp_memory(const SimulatedWorkload& workload) {
  const DType weights = workload.memory.ddp_weights(workload.profile.grad_dtype);
  return ddp_memory(workload.profile,
                    kept_activations(workload, weights != workload.profile.param_dtype), weights);
}

bool training_fits(const LoadedWorkload& job, const std::string& precision, int micro_batches,
                   Bytes gpu_memory) {
  SimulatedWorkload workload;
  workload.profile = times_of(job.workload);
  workload.profile.accumulation = micro_batches;
  workload.profile.param_dtype = precision == "bf16"   ? DType::kBfloat16
                                 : precision == "fp16" ? DType::kFloat16
                                                       : DType::kFloat32;
  workload.batch = job.workload.batch;
  if (!job.source.model.empty())
    workload.model = std::make_shared<const Model>(load_model(job.source));
  PeakMemory peak = ddp_memory(workload);
  peak.available = gpu_memory;
  return leaves_headroom(peak);
}

PeakMemory fsdp_memory(const SimulatedWorkload& workload, const Sharding& sharding) {
  return FsdpMemory(workload.profile, activations_of(workload, false), sharding.shard_ranks,
                    workload.memory.sharded_weights(), sharding.unit_bytes)
      .peak(sharding);
}

PeakMemory rule_memory(const SimulatedWorkload& workload, const MergePlan& plan, int ranks,
                       const KernelDevice& device) {
  CaseRecord record;
  record.job.ranks = ranks;
  return fitted_peak(record, plan, workload, device);
}

void check_memory_fit(CaseRecord& record, const MergePlan& plan, const SimulatedWorkload& workload,
                      const KernelDevice& device) {
  const PeakMemory memory = fitted_peak(record, plan, workload, device);
  if (memory.exceeds_gpu()) record.outcome.flags.add(Flag::kExceedsMemory);
  if (memory.exceeds_gpu() || !memory.lower_bound) record.predicted.memory = memory;
}

std::string memory_warning(std::span<const CaseRecord> cases) {
  std::string text;
  if (const auto first = std::ranges::find_if(cases, exceeds_memory); first != cases.end()) {
    const PeakMemory& memory = first->predicted.memory.value();
    text += wrapped_line(fmt::format(
        "{} of {} cannot fit into the GPU's memory: {} with {} needs {}{} with Adam, and the GPU "
        "has {}.",
        std::ranges::count_if(cases, exceeds_memory), counted(std::ssize(cases), "case"),
        first->job.model, first->choice.strategy, memory.lower_bound ? "at least " : "",
        gib_text(memory.needed()), gib_text(static_cast<double>(memory.available.value()))));
  }
  if (std::ranges::any_of(cases, lacks_mixed_precision))
    text += wrapped_line(
        "16-bit weights need mixed precision, so they are not ranked where the layers compute in "
        "32 bits.");
  if (std::ranges::any_of(cases, lacks_its_gather)) {
    text += wrapped_line(
        "deepspeed is not ranked where it needs ZeRO's sharded memory, because its time leaves out "
        "the all-gather of the parameters.");
  }
  return text;
}

}  // namespace mergewise
