// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/load_workloads.hpp"

#include "bench/core/device_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/loaders/device_rules.hpp"
#include "bench/loaders/resized_workload.hpp"
#include "bench/loaders/resolve_model.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/plan/time_model.hpp"
#include "bench/strategies/registry.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>

namespace mergewise {
namespace {

// Rejects strategies that can only be simulated, before any rank starts.
void check_replayable(const RunKeys& config, const std::vector<ChoiceConfig>& strategies) {
  for (const ChoiceConfig& choice : strategies) {
    const std::string obstacle = make_strategy(choice.id)->replay_obstacle(choice.options);
    if (obstacle.empty()) continue;
    throw InputError(
        fmt::format("{}: plans of strategy '{}' cannot be replayed, because a replay {}: leave it "
                    "out, and predict them with `mergewise simulate`",
                    config.source.string(), choice.id, obstacle));
  }
}

// A profile's costs are never mixed with costs that are measured on this machine.
void check_compressors(const RunConfig& config, const LoadedWorkload& loaded) {
  if (!loaded.costs.all_reduce || config.compute.simulated_compressors) return;
  for (const ChoiceConfig& choice : compressors_of(config, loaded)) {
    if (choice.id == "none" || loaded.profile.compressors.contains(choice.id)) continue;
    throw InputError(fmt::format(
        "{}: the profile of workload '{}' has no costs of compressor '{}': measure them with "
        "`mergewise calibrate --compressor {}`, or leave the compressor out",
        config.source.string(), loaded.workload.name, choice.id, choice.id));
  }
}

// A run replays the config's gradient accumulation, so the profile must have the same.
void check_iteration(const RunConfig& config, const LoadedWorkload& loaded) {
  if (loaded.accumulation.value_or(config.accumulation) != config.accumulation) {
    throw InputError(fmt::format(
        "{0}: the profile of workload '{1}' has {2} micro-batches an iteration, the config {3}: "
        "set `accumulation: {2}`, or change the profile",
        config.source.string(), loaded.workload.name, *loaded.accumulation, config.accumulation));
  }
}

void check_gemm_shapes(const RunConfig& config, const Workload& workload) {
  if (config.compute.mode == ComputeMode::kGemm && workload.layers.empty()) {
    throw InputError(fmt::format(
        "{}: `compute: {{mode: gemm}}` needs the shapes of a model's layers, but workload "
        "'{}' has only times: use `mode: timed`",
        config.source.string(), workload.name));
  }
}

// A ratio scales the times, so only their proportions count then.
void check_times_suit_device(const RunConfig& config, const LoadedWorkload& loaded) {
  const bool replays_cpu_times = loaded.workload.measured_on_cpu && !loaded.ratio &&
                                 config.compute.mode == ComputeMode::kTimed;
  if (!replays_cpu_times || !is_gpu(config.device)) return;
  throw InputError(
      fmt::format("{}: the layer times of workload '{}' were measured on a CPU, so they hide more "
                  "communication than a GPU's: export it on a GPU or with --shapes, or give `run` "
                  "a --comm-ratio",
                  config.source.string(), loaded.workload.name));
}

// The `arithmetic` becomes part of the name of a workload, so real GEMMs must not measure it in
// another precision.
void check_arithmetic(const RunRequest& request, const WorkloadConfig& workload) {
  if (compute_mode_of(request) != ComputeMode::kGemm || workload.arithmetic.empty()) return;
  throw InputError(
      fmt::format("{}: `arithmetic` of workload '{}' chooses modeled layer times, but `mode: gemm` "
                  "measures them: leave it out, and set `compute.precision`",
                  request.source.string(), workload.model));
}

// A CUDA graph and the activity records keep every kernel of an iteration in memory.
void check_kept_kernels(const RunConfig& config, const Workload& workload) {
  constexpr std::int64_t kMaxTensorSteps = 100'000;
  const std::int64_t tensors = std::max<std::int64_t>(std::ssize(workload.tensors), 1);
  const std::int64_t max_accumulation = std::max<std::int64_t>(kMaxTensorSteps / tensors, 1);
  if ((config.graphs || config.activity) && config.accumulation > max_accumulation) {
    throw InputError(fmt::format(
        "{}: `{}` keeps every kernel of an iteration in memory, which limits `accumulation` to {} "
        "for workload '{}': lower it, or leave that key out",
        config.source.string(), config.graphs ? "graphs" : "activity", max_accumulation,
        workload.name));
  }
}

void check_distinct(const RunKeys& config, const std::vector<LoadedWorkload>& workloads) {
  std::map<JobKey, std::size_t> known;
  for (std::size_t i = 0; i < workloads.size(); ++i) {
    const auto [earlier, is_new] = known.try_emplace(of_workload_entry(key_of(workloads[i], 1)), i);
    if (is_new) continue;
    const JobKey& job = earlier->first;
    throw InputError(
        fmt::format("{}: workloads {} and {} are both '{}' with {}, expected each once: "
                    "leave one out, or change the `name` in its file",
                    config.source.string(), earlier->second + 1, i + 1, job.model,
                    job.requested_ratio ? fmt::format("comm_ratio {}", *job.requested_ratio)
                                        : fmt::format("batch {}", job.batch)));
  }
}

// A ratio that counts the compressed message makes each compressor a job of its own.
std::vector<LoadedWorkload> one_for_each_compressor(const std::vector<LoadedWorkload>& workloads) {
  std::vector<LoadedWorkload> jobs;
  for (const LoadedWorkload& loaded : workloads) {
    if (!loaded.ratio) {
      jobs.push_back(loaded);
      continue;
    }
    for (const ChoiceConfig& compressor : loaded.cases.value().compressors) {
      LoadedWorkload& job = jobs.emplace_back(loaded);
      job.cases.value().compressors = {compressor};
      job.ratio.value().compressor = label_of(compressor);
    }
  }
  return jobs;
}

// Collectives are calibrated once for all workloads, and what they cost depends on the type.
DType common_dtype(const RunKeys& config, const std::vector<LoadedWorkload>& workloads) {
  const Workload& first = workloads.front().workload;
  for (const LoadedWorkload& other : workloads) {
    if (other.workload.grad_dtype == first.grad_dtype) continue;
    throw InputError(
        fmt::format("{}: workload '{}' has {} gradients and '{}' has {}, expected one type in a "
                    "run: set `grad_dtype`, or split the config",
                    config.source.string(), first.name, name_of(first.grad_dtype),
                    other.workload.name, name_of(other.workload.grad_dtype)));
  }
  return first.grad_dtype;
}

// `all` must not end a run because a profile lacks the cost of one strategy's collective.
void keep_plannable(ProfileCases& cases, const Profile& profile) {
  if (!profile.all_reduce) return;
  Profile dense = profile;
  set_compressor(dense, "none", {});
  const TimeModel model(dense);
  std::erase_if(cases.strategies, [&](const ChoiceConfig& choice) {
    for (const Collective collective :
         make_strategy(choice.id)->collectives(model, choice.options)) {
      if (model.has_cost(collective)) continue;
      cases.notes.push_back(fmt::format("strategy '{}' is left out: the profile has no cost of {}",
                                        choice.id, name_of(collective)));
      return true;
    }
    return false;
  });
}

LoadedWorkload load_as_given(const WorkloadConfig& config, const std::string& accelerator) {
  if (!config.file.empty()) return {load_user_model(config.file).workload, {}};
  if (!config.profile.empty())
    return workload_of_profile(load_profile_of_one_type(config.profile), config.profile);
  return {modeled_workload(config, load_model(config),
                           load_accelerator(accelerator, accelerators_directory())),
          {}};
}

}  // namespace

LoadedWorkload load_workload(const WorkloadConfig& config, const std::string& accelerator,
                             std::optional<DType> grad_dtype) {
  LoadedWorkload loaded = load_as_given(config, accelerator);
  loaded.source = config;
  if (grad_dtype && *grad_dtype != loaded.workload.grad_dtype) {
    loaded.converted_from = loaded.workload.grad_dtype;
    set_grad_dtype(loaded.workload, *grad_dtype);
  }
  loaded.profile.grad_dtype = loaded.workload.grad_dtype;
  loaded.profile.find_unused_parameters = loaded.workload.find_unused_parameters;
  return loaded;
}

std::vector<Bytes> LoadedWorkload::tensor_bytes() const {
  std::vector<Bytes> bytes;
  for (const WorkloadTensor& tensor : workload.tensors) bytes.push_back(tensor.bytes);
  return bytes;
}

std::vector<bool> LoadedWorkload::vectors() const {
  std::vector<bool> vectors;
  for (const WorkloadTensor& tensor : workload.tensors) {
    vectors.push_back(tensor.shape.size() == 1);
  }
  return vectors;
}

Bytes LoadedWorkload::total_bytes() const {
  const auto bytes = tensor_bytes();
  return std::ranges::fold_left(bytes, Bytes{0}, std::plus());
}

std::vector<LoadedWorkload> load_workloads(const RunRequest& request) {
  check_replayable(request, request.strategies);
  for (const auto& [id, strategies] : request.strategies_by_compressor)
    check_replayable(request, strategies);
  std::vector<LoadedWorkload> workloads;
  const bool has_real_layers = compute_mode_of(request) == ComputeMode::kGemm;
  for (const WorkloadConfig& workload : request.workloads) {
    check_arithmetic(request, workload);
    workloads.push_back(load_workload(workload, accelerator_of(request), request.grad_dtype));
    if (workload.comm_ratio)
      workloads.back().ratio = RatioFit{*workload.comm_ratio, has_real_layers};
  }
  const DType dtype = common_dtype(request, workloads);
  const std::string where = request.source.string();
  const auto compressors =
      compressors_for(dtype, request.compressors, request.all_compressors, where);
  check_distinct(request, workloads);
  for (LoadedWorkload& loaded : workloads) {
    Profile whole = loaded.profile;
    whole.tensors = times_of(loaded.workload).tensors;
    loaded.cases = cases_of(whole, request.strategies, compressors);
    for (const auto& [id, strategies] : request.strategies_by_compressor)
      loaded.strategies_by_compressor[id] = cases_of(whole, strategies, compressors).strategies;
    if (is_gpu(device_of(request))) {
      use_nccl_defaults(loaded.cases->strategies);
      for (auto& [id, strategies] : loaded.strategies_by_compressor) use_nccl_defaults(strategies);
    }
    if (request.all_strategies) keep_plannable(*loaded.cases, whole);
    loaded.cases->compressors = compressors_for(dtype, loaded.cases->compressors, false, where);
    for (const ChoiceConfig& strategy : loaded.cases->strategies) {
      (void)resolve(make_strategy(strategy.id)->options(), strategy.options);  // throws early
    }
  }
  return request.ratio_rule.of_compressed ? one_for_each_compressor(workloads) : workloads;
}

WorkloadFacts workload_facts(const std::vector<LoadedWorkload>& workloads) {
  WorkloadFacts facts{.grad_dtype = workloads.front().workload.grad_dtype};
  std::set<std::string> labels;
  for (const LoadedWorkload& loaded : workloads) {
    for (const ChoiceConfig& compressor : loaded.cases.value().compressors) {
      if (labels.insert(label_of(compressor)).second) facts.compressors.push_back(compressor);
    }
  }
  return facts;
}

const std::vector<ChoiceConfig>& compressors_of(const RunConfig& config,
                                                const LoadedWorkload& loaded) {
  return loaded.cases ? loaded.cases->compressors : config.compressors;
}

const std::vector<ChoiceConfig>& strategies_of(const RunConfig& config,
                                               const LoadedWorkload& loaded,
                                               const ChoiceConfig& compressor) {
  const auto own = loaded.strategies_by_compressor.find(compressor.id);
  if (own != loaded.strategies_by_compressor.end()) return own->second;
  return loaded.cases ? loaded.cases->strategies : config.strategies;
}

std::vector<std::string> notes_on(const RunConfig& config, const LoadedWorkload& loaded) {
  std::vector<std::string> notes = loaded.cases.value_or(ProfileCases{}).notes;
  for (const int ranks : config.ranks) {
    if (!loaded.costs.all_reduce || loaded.profile.ranks.value_or(ranks) == ranks) continue;
    notes.push_back(fmt::format(
        "its costs are those of {}, so plans and predictions for {} are off: calibrate on as many",
        counted(*loaded.profile.ranks, "rank"), ranks));
  }
  if (loaded.costs.all_reduce && loaded.converted_from) {
    notes.push_back(
        fmt::format("its costs are those of {0} gradients, so plans and predictions for {1} may be "
                    "off: calibrate with --grad-dtype {1}",
                    name_of(*loaded.converted_from), name_of(loaded.workload.grad_dtype)));
  }
  std::int64_t frozen = 0;
  for (const ModelSegment& segment : loaded.workload.segments) frozen += segment.frozen_elements;
  if (!loaded.workload.segments.empty()) {
    const Bytes element = size_of(loaded.workload.grad_dtype);
    const std::int64_t trainable = loaded.total_bytes() / element;
    std::int64_t trained = 0;
    for (const WorkloadTensor& tensor : loaded.workload.tensors)
      trained += tensor.unused ? 0 : tensor.bytes / element;
    notes.push_back(fmt::format("{} of {} parameters are trained", trained, trainable + frozen));
  }
  notes.append_range(loaded.workload.assumptions);
  const auto has_given_cost = [&](const ChoiceConfig& choice) {
    return loaded.profile.compressors.contains(choice.id);
  };
  if (!loaded.costs.all_reduce && !config.compute.simulated_compressors &&
      std::ranges::any_of(compressors_of(config, loaded), has_given_cost)) {
    notes.emplace_back(
        "its compressors' costs are not used, because the real kernels are calibrated and timed: "
        "to "
        "wait for those costs instead, set `compute: {compressors: simulated}`");
  }
  if (loaded.profile.update != CostModel()) {
    notes.emplace_back("`update` counts in plans and predictions, but no update is replayed");
  }
  if (loaded.has_copy_costs() && config.buffers != BufferMode::kCopy) {
    notes.emplace_back(
        "`pack` and `unpack` count in plans and predictions, but are replayed only with `buffers: "
        "copy`");
  }
  for (std::string& note : notes)
    note = fmt::format("workload '{}': {}", loaded.workload.name, note);
  return notes;
}

// Simulated compute cannot be interrupted, so the budget could not end a longer iteration in time.
void check_budget(const RunConfig& config, const Workload& workload) {
  const Nanoseconds iteration =
      config.accumulation * (workload.forward_ns + workload.backward_ns());
  if (config.compute.mode == ComputeMode::kTimed && config.budget_ns > 0 &&
      iteration > config.budget_ns) {
    throw InputError(
        fmt::format("{}: one iteration of workload '{}' takes {}, more than the budget of {}: "
                    "raise `budget`, or "
                    "check the units of its times and any `comm_ratio`",
                    config.source.string(), workload.name, human_time(iteration),
                    human_time(config.budget_ns)));
  }
}

void check_workload(const RunConfig& config, const LoadedWorkload& workload) {
  check_iteration(config, workload);
  check_compressors(config, workload);
  check_gemm_shapes(config, workload.workload);
  check_times_suit_device(config, workload);
  if (!workload.ratio) check_budget(config, workload.workload);
  if (workload.ratio && workload.ratio->by_batch) static_cast<void>(BatchResizer(workload));
  check_kept_kernels(config, workload.workload);
}

std::string name_suffix(const WorkloadConfig& config) {
  std::string suffix;
  if (config.image_size != 0) {
    suffix = fmt::format(" at {0} x {0} pixels", config.image_size);
  } else if (config.sequence_length != 0) {
    suffix = fmt::format(" at length {}", config.sequence_length);
  }
  return config.arithmetic.empty() ? suffix : suffix + " in " + config.arithmetic;
}

Workload modeled_workload(const WorkloadConfig& config, const Model& model,
                          const Accelerator& device) {
  Workload workload = make_workload(model, config.batch, device, config.arithmetic);
  workload.name += name_suffix(config);
  return workload;
}

LoadedWorkload workload_of_profile(Profile profile, const std::filesystem::path& file) {
  const TimeModel times(profile);
  LoadedWorkload loaded;
  loaded.costs = {profile.all_reduce, profile.all_gather, profile.reduce_scatter,
                  profile.all_to_all};
  loaded.accumulation = profile.accumulation;
  Workload& workload = loaded.workload;
  workload.name = profile.name;
  workload.batch = profile.batch.value_or(1);
  workload.times_from = "profile " + file.filename().string();
  workload.forward_ns = profile.forward_ns;
  workload.grad_dtype = profile.grad_dtype;
  workload.find_unused_parameters = profile.find_unused_parameters;
  workload.measured_on_cpu = profile.measured_on_cpu;
  for (std::size_t i = 0; i < profile.tensors.size(); ++i) {
    const ProfileTensor& tensor = profile.tensors[i];
    if (tensor.bytes % size_of(profile.grad_dtype) != 0) {
      throw InputError(fmt::format(
          "{}: tensor '{}' has {} bytes, but gradients are replayed as {}: expected a multiple "
          "of {}",
          file.string(), tensor.name, tensor.bytes, name_of(profile.grad_dtype),
          size_of(profile.grad_dtype)));
    }
    workload.tensors.push_back({tensor.name, tensor.layer, tensor.shape, tensor.bytes,
                                times.forward(i), tensor.backward_ns, tensor.registered});
    workload.tensors.back().unused = tensor.unused;
  }
  loaded.profile = std::move(profile);
  loaded.profile.tensors = std::vector<ProfileTensor>();
  return loaded;
}

}  // namespace mergewise
