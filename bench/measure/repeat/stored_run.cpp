// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/repeat/stored_run.hpp"

#include "bench/config/choices.hpp"
#include "bench/core/device_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/resized_workload.hpp"
#include "bench/loaders/vocabulary.hpp"
#include "bench/measure/repeat/edited_config.hpp"
#include "bench/measure/repeat/workload_sources.hpp"
#include "bench/plan/time_model.hpp"
#include "bench/result/result_keys.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

using nlohmann::json;

constexpr const char* kCasesDoNotFit =
    "its cases do not fit its config and its profiles: give the file as the run wrote it";

std::vector<ChoiceConfig> stored_choices(const json& list) {
  std::vector<ChoiceConfig> choices;
  for (const json& entry : list) {
    choices.push_back(entry.is_object() && entry.size() == 1
                          ? ChoiceConfig{entry.begin().key(), options_from(entry.front())}
                          : ChoiceConfig{entry, {}});
  }
  return choices;
}

// A repetition needs none of the files that the config names, so none is opened.
RunConfig stored_config(const json& stored, const std::filesystem::path& file) {
  ConfigVocabulary words = vocabulary();
  words.checks_hardware = false;
  const Node root = parse_text(stored.dump(), "its config", kConfigLimits);
  RunConfig config = resolve_config(run_settings_from(root, file, words), {}).config;
  config.strategies = stored_choices(stored.at("strategies"));
  const json pairs = stored.value("strategies_by_compressor", json::object());
  for (const auto& [id, list] : pairs.items())
    config.strategies_by_compressor[id] = stored_choices(list);
  for (const json& entry : stored.at("workloads"))
    config.workloads.push_back(stored_workload_entry(entry));
  return config;
}

ReadyPlan plan_to_repeat(const CaseRecord& record, const Profile& profile) {
  ReadyPlan ready{record.choice.strategy, {},
                  record.outcome.reason,  false,
                  record.choice.options,  record.predicted.within_optimal};
  ready.named_options = record.choice.named_options;
  if (record.outcome.status == CaseStatus::kSkipped || record.planned.plan.groups.empty())
    return ready;

  const TimeModel model(profile);
  const auto can_be_sent = [&](const Group& group) {
    return model.wire().dense() ? group.collective != Collective::kAllToAll
                                : group.collective == model.collective();
  };
  const std::optional<Sharding>& sharding = record.planned.plan.sharding;
  if ((record.planned.plan.sharded && !(sharding && never_stalls(*sharding))) ||
      record.planned.plan.chunking || !std::ranges::all_of(record.planned.plan.groups, can_be_sent))
    throw InputError(
        fmt::format("the plan of '{}' cannot be replayed", excerpt(record.choice.strategy)));
  (void)predict_iteration(model,
                          record.planned.plan);  // A missing cost must show before any rank starts.
  ready.plan = record.planned.plan;
  return ready;
}

LoadedWorkload stored_workload(const JobRecord& job, const Profile& profile,
                               const std::filesystem::path& file) {
  LoadedWorkload loaded = workload_of_profile(profile, file);
  loaded.cases.emplace();
  loaded.workload.name = job.model;
  loaded.workload.batch = job.batch;
  loaded.ratio = job.ratio_fit;
  loaded.workload.times_from = job.times_from;
  for (const TimesKind kind : {TimesKind::kModeled, TimesKind::kMeasured}) {
    if (job.times == name_of(kind)) loaded.workload.times = kind;
  }
  return loaded;
}

// Returns each workload's index in the config. A run measures them in that order. One with a ratio
// appears again for each number of ranks, and for each compressor whose message it counts.
std::vector<std::size_t> config_entries(const std::vector<LoadedWorkload>& workloads) {
  std::map<JobKey, std::size_t> known;
  std::vector<std::size_t> entries;
  for (const LoadedWorkload& loaded : workloads) {
    const JobKey entry = of_workload_entry(key_of(loaded, 1));
    entries.push_back(known.try_emplace(entry, known.size()).first->second);
  }
  return entries;
}

// A result knows on which ranks its network was measured, but not with which sizes.
std::shared_ptr<const Cluster> measured_on(const JobRecord& job) {
  const auto cluster = std::make_shared<Cluster>();
  cluster->has_network = false;
  cluster->noise = job.network_noise;
  for (const int ranks : job.measured_ranks) {
    for (const Collective collective : kCollectives)
      cluster->measurements.push_back({collective, ranks, {{{1, 1}, {kMostBytes, 1}}}});
  }
  return cluster;
}

void add_stored_network(const JobRecord& job, const NetworkName& name, const Profile& profile,
                        std::vector<NamedNetwork>& networks) {
  auto network = std::ranges::find(networks, name, &NamedNetwork::name);
  if (network == networks.end()) network = networks.insert(network, {.name = name});
  network->costs[job.ranks] = {profile.all_reduce, profile.all_gather, profile.reduce_scatter,
                               profile.all_to_all};
  if (job.one_node) network->gpus_per_node = std::max(network->gpus_per_node, job.ranks);
  if (!job.measured_ranks.empty()) network->measured = measured_on(job);
}

void add_stored_case(const CaseRecord& record, const Result& result, StoredRun& run) {
  if (is_swept(record)) return;  // The config's sweep adds it again.
  if (record.set.compute && record.set.compute->pace)
    run.config.compute.pace = *record.set.compute->pace;
  const auto stored = result.profiles.find(record.set.profile);
  if (stored == result.profiles.end()) throw InputError(kCasesDoNotFit);
  const Profile& profile = stored->second;
  const JobRecord& job = record.job;
  // A workload without a ratio serves all numbers of ranks, and all networks.
  auto loaded = std::ranges::find_if(run.workloads, [&](const LoadedWorkload& known) {
    const int ranks = known.ratio ? known.stored.begin()->first.ranks : job.ranks;
    return key_of(known, ranks) == job_key(job.model, job.batch, job.ratio_fit, job.ranks);
  });
  if (loaded == run.workloads.end())
    loaded = run.workloads.insert(loaded, stored_workload(record.job, profile, run.config.source));
  std::string label = record.set.compressor;
  std::ranges::replace(label, ' ', ',');
  const ChoiceConfig compressor = parse_compressor(label);
  if (!std::ranges::contains(loaded->cases->compressors, compressor))
    loaded->cases->compressors.push_back(compressor);
  const NetworkName network{.cluster = job.cluster, .gbps = job.gbps, .latency_us = job.latency_us};
  const auto [set, is_new] = loaded->stored.try_emplace({job.ranks, network, label_of(compressor)});
  if (is_new) set->second.profile = profile;
  if (!network.empty()) add_stored_network(job, network, profile, run.networks);
  if (!profile.all_reduce || profile.compressor != compressor.id ||
      profile.grad_dtype != run.config.grad_dtype ||
      !std::ranges::equal(profile.tensors, loaded->tensor_bytes(), {}, &ProfileTensor::bytes) ||
      !std::ranges::contains(run.config.ranks, record.job.ranks) ||
      network.empty() == (run.config.networks && record.job.ranks > 1) ||
      (is_new && config_entries(run.workloads).back() >= run.config.workloads.size()))
    throw InputError(kCasesDoNotFit);
  set->second.plans.push_back(plan_to_repeat(record, set->second.profile));
}

// Returns "" if there is none.
std::string first_difference(const Workload& stored, const Workload& model) {
  if (stored.tensors.size() != model.tensors.size())
    return fmt::format("{} instead of {}", counted(std::ssize(model.tensors), "tensor"),
                       stored.tensors.size());
  for (std::size_t i = 0; i < stored.tensors.size(); ++i) {
    const WorkloadTensor& before = stored.tensors[i];
    const WorkloadTensor& now = model.tensors[i];
    if (before.name != now.name || before.bytes != now.bytes ||
        (!before.shape.empty() && before.shape != now.shape))
      return fmt::format("another tensor in place of '{}'", excerpt(before.name));
  }
  if (stored.batch != model.batch)
    return fmt::format("batch {} instead of {}", model.batch, stored.batch);
  return model.layers.empty() ? "no layers" : "";
}

void add_stored_layers(const RunConfig& config, WorkloadConfig& source, LoadedWorkload& loaded) {
  const std::filesystem::path named = source.file.empty() ? source.model : source.file.string();
  const bool is_file = !source.file.empty() || named.is_absolute();
  const auto directory = std::filesystem::absolute(config.source).parent_path();
  std::vector<std::filesystem::path> places{named};
  if (is_file)
    places.insert(places.end(), {directory / named.filename(),
                                 directory / named.parent_path().filename() / named.filename()});
  std::error_code ignored;
  const std::string& gpu = config.compute.accelerator;
  const bool has_gpu = !names_a_file(gpu) || std::filesystem::exists(gpu, ignored);
  std::string problem = fmt::format(
      "real GEMMs need the model {}, which does not exist: put its file beside the result",
      named.string());
  for (const std::filesystem::path& place : places) {
    if (is_file && !std::filesystem::exists(place, ignored)) continue;
    if (source.file.empty()) {
      source.model = place;
    } else {
      source.file = place;
    }
    LoadedWorkload found =
        load_workload(source, has_gpu ? gpu : RunConfig().compute.accelerator, config.grad_dtype);
    if (loaded.ratio && !found.workload.layers.empty())
      found = BatchResizer(found).at(loaded.workload.batch);
    Workload& model = found.workload;
    if (const std::string difference = first_difference(loaded.workload, model);
        !difference.empty()) {
      problem = fmt::format(
          "the model {} now has {}: put the measured one beside the result, or run the config",
          place.string(), difference);
      continue;
    }
    loaded.workload.layers = std::move(model.layers);
    loaded.workload.backward_layers = std::move(model.backward_layers);
    loaded.source = found.source;
    return;
  }
  throw InputError(problem);
}

// A negative wait takes back a part of the emulated link's own time, which must be long enough.
void check_sped_up_link(const RunConfig& config, const LoadedWorkload& job) {
  if (!job.ratio || !job.ratio->slowed) return;
  const double own_ns_per_byte = config.link ? 8 / config.link->gbps : 0;
  const double wait = job.ratio->slowed->waits.ns_per_byte;
  if (wait < 0 && own_ns_per_byte + wait <= 0)
    throw InputError(
        "its `slowed_link` leaves the config's `link` no time to send: give the file as the run "
        "wrote it");
}

StoredRun stored_run(const std::filesystem::path& file) {
  const Result result = read_result(file);
  if (result.simulated)
    throw InputError("it is a simulation, expected the result of `mergewise run`");
  StoredRun run;
  run.config = stored_config(*result.config, file);
  const RunSetup setup = result.setup.value_or(RunSetup());
  run.ranks = setup.ranks > 0 ? setup.ranks : run.config.most_running_ranks();
  if (run.config.networks) run.config.processes = run.ranks;
  run.ranks_per_host = setup.ranks_per_host;
  run.started = setup.repeats.empty() ? result.started : setup.repeats;
  run.link_costs = setup.link_costs;
  for (const CaseRecord& record : result.cases) add_stored_case(record, result, run);
  if (run.workloads.empty()) throw InputError("it has no cases: run its config instead");
  for (const LoadedWorkload& job : run.workloads) check_sped_up_link(run.config, job);
  if (!result.complete)
    run.notes.emplace_back(
        "the stored run is not complete, so only the cases that it planned are measured");
  const std::vector<std::size_t> entries = config_entries(run.workloads);
  check_config_has_cases(result, entries, run);
  // An incomplete run may never have begun some workloads and compressors. They are not measured
  // now either, so the new result must not name them.
  run.config.workloads.resize(std::ranges::max(entries) + 1);
  for (const json& source : *setup.workloads)
    run.file_digests.push_back(source.value("digest", ""));
  run.file_digests.resize(run.config.workloads.size());
  std::erase_if(run.config.compressors,
                [&](const ChoiceConfig& compressor) { return !has_cases(run, compressor); });
  std::erase_if(run.config.strategies_by_compressor, [&](const auto& pair) {
    return !std::ranges::contains(run.config.compressors, pair.first, &ChoiceConfig::id);
  });
  for (std::size_t i = 0; i < run.workloads.size() && run.config.compute.mode == ComputeMode::kGemm;
       ++i)
    add_stored_layers(run.config, run.config.workloads[entries[i]], run.workloads[i]);
  return run;
}

}  // namespace

StoredRun load_stored_run(const std::filesystem::path& file) {
  const auto damaged = [&](std::string_view why) {
    return InputError(
        fmt::format("cannot repeat {}: it is damaged ({}): give the file as the run wrote it",
                    file.string(), why));
  };
  try {
    return stored_run(file);
  } catch (const DamagedResult& error) {
    throw damaged(error.why());
  } catch (const json::exception& error) {
    throw damaged(excerpt(error.what(), 200));
  } catch (const InputError& error) {
    throw InputError(fmt::format("cannot repeat {}: {}", file.string(), error.what()));
  }
}

}  // namespace mergewise
