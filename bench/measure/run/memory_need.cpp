// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/memory_need.hpp"

#include "bench/core/alignment.hpp"
#include "bench/core/error.hpp"
#include "bench/cost/slowed_costs.hpp"
#include "bench/loaders/device_rules.hpp"
#include "bench/loaders/resized_workload.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/measure/calibration/calibrate.hpp"
#include "bench/measure/run/set_costs.hpp"
#include "bench/strategies/dtype_option.hpp"
#include "bench/strategies/registry.hpp"
#include "kernels/compress/host_compressor.hpp"
#include "kernels/compute/convolution_plan.hpp"

#include <algorithm>
#include <set>

namespace mergewise {
namespace {

// The replay's message buffers have room for slightly larger plans.
constexpr double kSlack = 17.0 / 16;

struct GradientSizes {
  double dense = 0;       // the bytes of all gradients
  double floats = 0;      // their bytes in fp32
  double message = 0;     // their bytes after compression
  double bucket = 0;      // the largest bucket's share of them
  double calibrated = 0;  // the sum of all calibrated sizes, as a multiple of them
};

GradientMemory with_means(const GradientSizes& sizes, double calibration, double replay) {
  return {static_cast<Bytes>(2 * sizes.dense + calibration),
          static_cast<Bytes>(2 * sizes.dense + replay)};
}

// A hierarchical exchange receives uncompressed slices, and a flat one compressed shares.
GradientMemory two_round_memory(const GradientSizes& sizes, bool hierarchical) {
  const double slices = hierarchical ? sizes.dense : 0;
  return with_means(sizes, (2 + sizes.calibrated) * sizes.message + slices,
                    kSlack * (sizes.message + sizes.bucket * std::max(slices, sizes.message)));
}

struct Senders {
  int running = 1;
  int decoded = 1;  // with those that the running ones stand for
};

GradientMemory message_memory(const GradientSizes& sizes, const CompressorSpec& spec, Senders ranks,
                              bool gpu) {
  const auto format = make_host_compressor(spec);
  const double state = static_cast<double>(format->state_floats()) * sizes.floats;
  const double each = format->summed_as() ? 0 : sizes.message;
  const double received = ranks.decoded * each;
  // The scratch memory is proportional to the bucket.
  constexpr std::size_t kSample = std::size_t{1} << 20U;
  double scratch = static_cast<double>(format->scratch_bytes(BucketLayout(0, {kSample}))) /
                   kSample * sizes.floats / 4;
  if (sizes.floats > sizes.dense) scratch += sizes.floats;
  // A GPU's top-k has room for half of the elements and their indices.
  if (gpu && (spec.id == "topk" || spec.id == "dgc")) scratch += sizes.floats;
  // The verification repeats a bucket's work in the CPU's memory.
  const double reference = gpu ? 0 : sizes.floats + state + sizes.message + ranks.running * each;
  return with_means(
      sizes, state + scratch + sizes.message + sizes.calibrated * std::max(received, sizes.message),
      state + kSlack * (sizes.message + received) + sizes.bucket * (scratch + reference));
}

// Each type of weights that differs from the gradients' has a buffer of its own.
Bytes weights_memory(const RunConfig& config, const LoadedWorkload& loaded, Bytes padding) {
  const DType gradients = config.grad_dtype;
  std::set<DType> types;
  const auto dense = config.strategies_by_compressor.find("none");
  const bool has_own = dense != config.strategies_by_compressor.end();
  for (const ChoiceConfig& strategy : has_own ? dense->second : config.strategies) {
    if (strategy.options.contains(detail::kParamDtype))
      types.insert(detail::chosen_dtype(strategy.options, detail::kParamDtype, gradients));
  }
  types.erase(gradients);
  Bytes bytes = 0;
  for (const DType type : types)
    bytes += loaded.total_bytes() / size_of(gradients) * size_of(type) + padding;
  return bytes;
}

// Costs that are still to be measured or fitted to a ratio may make a strategy merge everything. A
// latency that no backward pass can hide has that effect, and leaves the rules with a cap alone.
Profile profile_with_largest_buckets(const RunSettings& settings, const CaseSet& set) {
  const LoadedWorkload& job = *set.job;
  const int ranks = std::max(set.ranks(), 2);
  const RunConfig::Link any_link{.a_us = 50, .gbps = 10};
  Profile profile = costs_of(settings, set, job.workload, nominal_costs(any_link, ranks)).profile;
  const bool is_final = job.costs.all_reduce && !job.ratio && !settings.real_compute;
  if (!is_final) {
    profile.ranks = ranks;
    slow_down(profile, {.latency_ns = 2 * job.workload.backward_ns()});
  }
  return as_replayed(std::move(profile));
}

Bytes largest_bucket(const RunSettings& settings, const CaseSet& set) {
  const Bytes total = set.job->total_bytes();
  // The cost of overlap is calibrated with the job's real layers, and first with a single bucket.
  const bool calibrates_overlap =
      settings.real_compute && !set.job->costs.all_reduce && set.ranks() > 1;
  // A command may print any plan.
  if (calibrates_overlap || !set.commands.empty()) return total;
  const TimeModel model(profile_with_largest_buckets(settings, set));
  Bytes largest = 0;
  const auto count = [&](const MergePlan& plan) {
    for (const Group& sent : plan.groups)
      largest = std::max(largest, model.bytes(sent.begin, sent.end));
  };
  for (const ReadyPlan& stored : set.stored_plans) count(stored.plan);
  for (const ChoiceConfig& choice : set.strategies) {
    const auto strategy = make_strategy(choice.id);
    // A timed search compares its candidates with a single bucket.
    const bool times_candidates =
        strategy->times_candidates(choice.options) && settings.config.search == SearchMode::kReplay;
    if (times_candidates || largest == total) return total;
    if (!strategy->replay_obstacle(choice.options, &model).empty()) continue;
    try {
      count(strategy->plan(model, choice.options));
    } catch (const UnsupportedError&) {
      continue;  // plan_cases() leaves the strategy out, or reports this.
    }
  }
  return largest;
}

GradientMemory one_setting_memory(const RunSettings& settings, const CaseSet& set) {
  const LoadedWorkload& loaded = *set.job;
  const int ranks = settings.config.running_ranks(set.ranks());
  const WireFormat wire(set.spec, size_of(settings.config.grad_dtype));
  const Bytes total = loaded.total_bytes();
  // Under NCCL, every tensor may be a bucket that is padded to equal shards.
  const Bytes padding = settings.on_gpus() && ranks > 1 ? std::ssize(loaded.workload.tensors) *
                                                              ranks * Bytes{kCollectiveAlignment}
                                                        : 0;
  if (wire.dense() || total == 0)
    return {total, total + padding + weights_memory(settings.config, loaded, padding)};
  GradientSizes sizes{.dense = static_cast<double>(total)};
  sizes.floats = 4 * sizes.dense / static_cast<double>(wire.element_bytes());
  Bytes bucket = largest_bucket(settings, set);
  for (const WorkloadTensor& tensor : loaded.workload.tensors) {
    sizes.message += static_cast<double>(
        wire.wire_bytes(tensor.bytes, 1, tensor.shape.size() == 1 ? tensor.bytes : 0));
    bucket = std::max(bucket, tensor.bytes);
  }
  sizes.bucket = static_cast<double>(bucket) / sizes.dense;
  for (const Bytes bytes : calibration_sizes(total))
    sizes.calibrated += static_cast<double>(bytes) / sizes.dense;
  const bool gpu = settings.on_gpus();
  const int decoded = set.simulated_cost ? ranks : set.ranks();
  if (wire.spec().bits == 0) return message_memory(sizes, wire.spec(), {ranks, decoded}, gpu);
  // More than eight GPUs are on several hosts as a rule.
  return two_round_memory(sizes, wire.spec().topology == "hierarchical" ||
                                     (wire.spec().topology != "flat" && gpu && ranks > 8));
}

Bytes layer_memory(const RunSettings& settings, const std::vector<LayerWork>& layers) {
  const RunConfig& config = settings.config;
  if (!settings.real_compute) return 0;
  if (!settings.on_gpus()) return make_gemm_plan(layers).memory();
  const bool wide =
      config.compute.precision == Precision::kFp32 || config.compute.precision == Precision::kTf32;
  return kCublasWorkspace + make_gpu_plan(layers,
                                          config.compute.convolutions == ConvolutionMode::kCudnn,
                                          wide ? DType::kFloat32 : DType::kBfloat16)
                                .memory();
}

}  // namespace

GradientMemory gradient_memory(const RunSettings& settings, const CaseSet& set) {
  const LoadedWorkload& loaded = *set.job;
  GradientMemory memory = one_setting_memory(settings, set);
  if (loaded.costs.all_reduce) memory.calibration = 0;
  const Bytes fusion = settings.copies_buckets ? loaded.total_bytes() : 0;
  memory.replay += fusion;
  // The copies are calibrated between two more buffers, before a sweep has its own.
  memory.replay = std::max(swept_settings(settings.config, set.ranks()) * memory.replay,
                           memory.replay + (loaded.has_copy_costs() ? 0 : 2 * fusion));
  return memory;
}

std::vector<LayerWork> least_layers(const RunSettings& settings, const LoadedWorkload& job) {
  if (!settings.real_compute) return {};
  const bool chooses_batch =
      job.ratio && job.stored.empty() && job.source.batch_rule != BatchRule::kFixed;
  return chooses_batch ? BatchResizer(job).at(1).workload.layers : job.workload.layers;
}

Bytes set_memory(const RunSettings& settings, const CaseSet& set) {
  const GradientMemory gradients = gradient_memory(settings, set);
  const LoadedWorkload& job = *set.job;
  const bool keeps_batch = settings.config.ratio_rule.keeps(job.source.batch_rule);
  const std::vector<LayerWork> layers =
      keeps_batch ? job.workload.layers : least_layers(settings, job);
  return std::max(gradients.calibration, gradients.replay + layer_memory(settings, layers));
}

}  // namespace mergewise
