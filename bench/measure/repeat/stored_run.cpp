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
#include "bench/result/result_reader.hpp"
#include "bench/result/resume.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

using nlohmann::json;

std::vector<ChoiceConfig> stored_choices(const json& list) {
  std::vector<ChoiceConfig> choices;
  for (const json& entry : list) {
    choices.push_back(entry.is_object() && entry.size() == 1
                          ? ChoiceConfig{entry.begin().key(), options_from(entry.front())}
                          : ChoiceConfig{entry, {}});
  }
  return choices;
}

// The config's reader would look for files that a repetition does not need, so it gets stand-ins
// for the keys that can name one.
RunConfig stored_config(const json& document, const std::filesystem::path& file) {
  const json& stored = document.at("config");
  json plain = stored;
  if (document.value("method", 1) < kMethodOfPaddingInPlace && is_gpu(stored.value("device", "")))
    plain["nccl"].emplace("uneven_shards", "grouped");
  plain["workloads"] = json::array({{{"model", "resnet50"}, {"batch", 1}}});
  plain["strategies"] = "all";
  plain.erase("strategies_by_compressor");
  plain.at("compute").erase("accelerator");
  // Builds without these keys did this on every device, whatever today's defaults are.
  plain["compute"].emplace("precision", "fp32");
  plain["compute"].emplace("priority", "normal");
  RunConfig config =
      run_config_from(parse_text(plain.dump(), "its config", kConfigLimits), file, vocabulary());
  config.compute.accelerator = stored.at("compute").at("accelerator");
  config.strategies = stored_choices(stored.at("strategies"));
  const json pairs = stored.value("strategies_by_compressor", json::object());
  for (const auto& [id, list] : pairs.items())
    config.strategies_by_compressor[id] = stored_choices(list);
  config.workloads.clear();
  for (const json& entry : stored.at("workloads"))
    config.workloads.push_back(stored_workload_entry(entry));
  return config;
}

ReadyPlan plan_to_repeat(const CaseRecord& record, const json& stored, const Profile& profile) {
  ReadyPlan ready{record.strategy, {},
                  record.reason,   false,
                  record.options,  stored.value("within_optimal", true)};
  ready.named_options = record.named_options;
  if (record.status == CaseStatus::kSkipped || record.plan.groups.empty()) return ready;
  check(record.plan, profile.tensors.size());
  const TimeModel model(profile);
  const auto can_be_sent = [&](const Group& group) {
    return model.wire().dense() ? group.collective != Collective::kAllToAll
                                : group.collective == model.collective();
  };
  const std::optional<Sharding>& sharding = record.plan.sharding;
  if ((record.plan.sharded && !(sharding && never_stalls(*sharding))) ||
      stored.at("plan").contains("chunking") ||
      !std::ranges::all_of(record.plan.groups, can_be_sent))
    throw InputError(fmt::format("the plan of '{}' cannot be replayed", excerpt(record.strategy)));
  (void)predict_iteration(model, record.plan);  // A missing cost must show before any rank starts.
  ready.plan = record.plan;
  // Older runs predicted a type that they did not send.
  if (!record.gathered_dtype) ready.plan.gather_dtype.reset();
  return ready;
}

LoadedWorkload stored_workload(const json& described, const Profile& profile,
                               const std::filesystem::path& file) {
  LoadedWorkload loaded = workload_of_profile(profile, file);
  loaded.cases.emplace();
  loaded.workload.name = described.at("name");
  loaded.workload.batch = described.at("batch");
  loaded.ratio = ratio_fit_from(described);
  loaded.workload.times_from = described.value("times_from", "");
  for (const TimesKind kind : {TimesKind::kModeled, TimesKind::kMeasured}) {
    if (described.value("times", "") == name_of(kind)) loaded.workload.times = kind;
  }
  return loaded;
}

// Returns each workload's index in the config. A run measures them in that order. One with a ratio
// appears again for each number of ranks, and for each compressor whose message it counts.
std::vector<std::size_t> config_entries(const std::vector<LoadedWorkload>& workloads) {
  std::map<std::string, std::size_t> known;
  std::vector<std::size_t> entries;
  for (const LoadedWorkload& loaded : workloads) {
    std::optional<RatioFit> ratio = loaded.ratio;
    if (ratio) ratio->compressor.clear();
    const std::string id = job_id(loaded.workload.name, loaded.workload.batch, ratio, 0);
    entries.push_back(known.try_emplace(id, known.size()).first->second);
  }
  return entries;
}

void add_stored_case(json& stored, const json& profiles, StoredRun& run) {
  const CaseRecord record = case_with_timeline(stored, false);
  if (!record.sweep.empty() && record.sweep != kUnswept)
    return;  // The config's sweep adds it again.
  const auto read_profile = [&] {
    return profile_from(parse_text(profiles.at(record.profile).dump(), "its profile", kDataLimits));
  };
  auto loaded = std::ranges::find_if(run.workloads, [&](const LoadedWorkload& known) {
    return known.workload.name == record.workload && known.workload.batch == record.batch &&
           requested_ratio(known.ratio) == requested_ratio(record.ratio_fit) &&
           counted_compressor(known.ratio) == counted_compressor(record.ratio_fit) &&
           (!known.ratio || known.stored.begin()->first.first == record.ranks);
  });
  if (loaded == run.workloads.end())
    loaded = run.workloads.insert(
        loaded, stored_workload(stored.at("workload"), read_profile(), run.config.source));
  std::string label = record.compressor;
  std::ranges::replace(label, ' ', ',');
  const ChoiceConfig compressor = parse_compressor(label);
  if (std::ranges::count(loaded->cases->compressors, compressor) == 0)
    loaded->cases->compressors.push_back(compressor);
  const auto [set, is_new] = loaded->stored.try_emplace({record.ranks, label_of(compressor)});
  Profile& profile = set->second.profile;
  if (is_new) profile = read_profile();
  if (!profile.all_reduce || profile.compressor != compressor.id ||
      profile.grad_dtype != run.config.grad_dtype ||
      !std::ranges::equal(profile.tensors, loaded->tensor_bytes(), {}, &ProfileTensor::bytes) ||
      std::ranges::count(run.config.ranks, record.ranks) == 0 ||
      (is_new && config_entries(run.workloads).back() >= run.config.workloads.size()))
    throw InputError(
        "its cases do not fit its config and its profiles: give the file as the run wrote it");
  set->second.plans.push_back(plan_to_repeat(record, stored, profile));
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
  json document = read_result_document(file);
  if (document.value("simulated", false))
    throw InputError("it is a simulation, expected the result of `mergewise run`");
  StoredRun run;
  run.config = stored_config(document, file);
  const json setup = document.value("setup", json::object());
  run.ranks = setup.value("ranks", std::ranges::max(run.config.ranks));
  run.ranks_per_host = setup.value("ranks_per_host", std::vector<int>());
  run.started = setup.value("repeats", document.at("started").get<std::string>());
  for (json& stored : document.at("cases")) add_stored_case(stored, document.at("profiles"), run);
  if (run.workloads.empty()) throw InputError("it has no cases: run its config instead");
  for (const LoadedWorkload& job : run.workloads) check_sped_up_link(run.config, job);
  if (!document.value("complete", true))
    run.notes.emplace_back(
        "the stored run is not complete, so only the cases that it planned are measured");
  const std::vector<std::size_t> entries = config_entries(run.workloads);
  check_config_has_cases(document, entries, run);
  // An incomplete run may never have begun some workloads and compressors. They are not measured
  // now either, so the new result must not name them.
  run.config.workloads.resize(std::ranges::max(entries) + 1);
  for (const json& source : setup.value("workloads", json::array()))
    run.file_digests.push_back(source.value("digest", ""));
  run.file_digests.resize(run.config.workloads.size());
  std::erase_if(run.config.compressors,
                [&](const ChoiceConfig& compressor) { return !has_cases(run, compressor); });
  std::erase_if(run.config.strategies_by_compressor, [&](const auto& pair) {
    return std::ranges::count(run.config.compressors, pair.first, &ChoiceConfig::id) == 0;
  });
  for (std::size_t i = 0; i < run.workloads.size() && run.config.compute.mode == ComputeMode::kGemm;
       ++i)
    add_stored_layers(run.config, run.config.workloads[entries[i]], run.workloads[i]);
  return run;
}

}  // namespace

StoredRun load_stored_run(const std::filesystem::path& file) {
  try {
    return stored_run(file);
  } catch (const json::exception& error) {
    throw InputError(
        fmt::format("cannot repeat {}: it is damaged ({}): give the file as the run wrote it",
                    file.string(), excerpt(error.what(), 200)));
  } catch (const InputError& error) {
    throw InputError(fmt::format("cannot repeat {}: {}", file.string(), error.what()));
  }
}

}  // namespace mergewise
