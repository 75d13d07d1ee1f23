// SPDX-License-Identifier: Apache-2.0
#include "bench/steps/step_cases.hpp"

#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/result/case_labels.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

// The library would write control characters and invalid UTF-8 into its JSON as they are.
std::string name_part(const std::string& text, char for_space) {
  std::string part = excerpt(text, SIZE_MAX);
  std::ranges::replace(part, ' ', for_space);
  return part;
}

std::string model_part(const LoadedWorkload& job) {
  std::string name = job.workload.name;
  const std::string suffix = name_suffix(job.source);
  if (name.ends_with(suffix)) name.resize(name.size() - suffix.size());
  return name_part(name, '_');
}

std::string strategy_part(const CaseSet& single) {
  if (!single.commands.empty()) return name_part(single.commands.front().name, '_');
  const bool is_stored = !single.stored_plans.empty();
  const std::string id =
      is_stored ? single.stored_plans.front().strategy : single.strategies.front().id;
  const Options options =
      is_stored
          ? single.stored_plans.front().named_options.value_or(single.stored_plans.front().options)
          : single.strategies.front().named_options();
  return name_part(options.values().empty() ? id : id + " " + options_text(options), ',');
}

// The batch comes with all else that decides the size of a step.
std::string batch_part(const RunConfig& config, const LoadedWorkload& job) {
  const bool is_fitted = is_fitted_anew(job) && job.ratio->by_batch;
  std::string part = "batch:" + (is_fitted ? "fitted" : std::to_string(job.workload.batch));
  const WorkloadConfig& asked = job.source;
  if (asked.sequence_length != 0) part += fmt::format(",length:{}", asked.sequence_length);
  if (asked.image_size != 0) part += fmt::format(",image_size:{}", asked.image_size);
  if (!asked.arithmetic.empty()) part += ",arithmetic:" + asked.arithmetic;
  if (job.workload.grad_dtype != DType::kFloat32)
    part += fmt::format(",grad_dtype:{}", name_of(job.workload.grad_dtype));
  if (config.accumulation > 1) part += fmt::format(",accumulation:{}", config.accumulation);
  return part;
}

std::string step_name(const RunSettings& settings, const CaseSet& single) {
  const LoadedWorkload& job = *single.job;
  const auto ratio = requested_ratio(job.ratio);
  const auto named =
      single.shape.has_named_network() ? std::optional(single.shape.network()) : std::nullopt;
  const std::string network = named
                                  ? fmt::format("/network:{},{},{}", name_part(named->cluster, '_'),
                                                named->gbps, named->latency_us.value_or(0))
                                  : "";
  // A single GPU on a config's `link` has always been named for its one rank.
  const int ranks = named ? single.ranks() : single.shape.running_ranks;
  return fmt::format("step/{}/{}/{}/{}{}{}/ranks:{}", model_part(job), strategy_part(single),
                     name_part(label_of(single.compressor), ','), batch_part(settings.config, job),
                     ratio ? fmt::format("/ratio:{}", *ratio) : "", network, ranks);
}

}  // namespace

bool is_fitted_anew(const LoadedWorkload& job) { return job.ratio && job.stored.empty(); }

std::vector<CaseSet> list_single_cases(const RunSettings& settings) {
  std::vector<CaseSet> singles;
  for (const CaseSet& set : list_sets(settings))
    std::ranges::move(set.single_cases(), std::back_inserter(singles));
  return singles;
}

std::vector<std::string> step_names(const RunSettings& settings) {
  std::vector<std::string> names;
  for (const CaseSet& single : list_single_cases(settings))
    names.push_back(step_name(settings, single));
  return names;
}

}  // namespace mergewise
