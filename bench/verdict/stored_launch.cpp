// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/stored_launch.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/facts.hpp"
#include "bench/result/run_differences.hpp"
#include "bench/result/trust.hpp"
#include "bench/strategies/given_plan.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

using nlohmann::json;

// These facts only say how long a case is measured or what is recorded beside it, or they choose
// the cases, which are compared one by one. Hosts of one kind may name their interfaces
// differently.
constexpr std::string_view kMayDifferInLaunches[]{"config.activity",
                                                  "config.compressors",
                                                  "config.grad_dtype",
                                                  "config.iterations",
                                                  "config.name",
                                                  "config.nccl_sweep",
                                                  "config.nvtx",
                                                  "config.ranks",
                                                  "config.seed",
                                                  "config.strategies",
                                                  "config.strategies_by_compressor",
                                                  "config.workloads",
                                                  "interfaces",
                                                  "repeats"};

// A repetition's models have the fitted layer times, and it names only the commands that it ran.
std::optional<RunDifference> difference_of_setups(json before, json now) {
  if (before.value("repeats", "") != now.value("repeats", "")) {
    before.erase("models");
    const auto keep_shared = [](json& own, const json& other) {
      std::erase_if(own.get_ref<json::object_t&>(),
                    [&](const auto& member) { return !other.contains(member.first); });
    };
    for (const char* name : {"commands", "scripts"}) {
      if (!before.contains(name) || !now.contains(name)) continue;
      keep_shared(before[name], now[name]);
      keep_shared(now[name], before[name]);
    }
  }
  return difference_of_facts(before, now, kMayDifferInLaunches);
}

bool is_same_case(const CaseRecord& a, const CaseRecord& b) {
  return set_key_of(a) == set_key_of(b) && a.job.grad_dtype == b.job.grad_dtype &&
         a.choice.strategy == b.choice.strategy && a.choice.sweep == b.choice.sweep;
}

std::string launch_case_name(const CaseRecord& record) {
  const JobKey job = key_of(record.job);
  const std::string& sweep = record.choice.sweep;
  return fmt::format("{} with {} on {}{}{}, {}, {}{}", record.choice.strategy,
                     record.set.compressor, job.model,
                     job.batch > 0 ? fmt::format(", batch {}", job.batch) : "",
                     requested_ratio_text(record.job.ratio_fit), name_of(record.job.grad_dtype),
                     ranks_and_network(record.job), sweep.empty() ? "" : ", " + sweep);
}

// This also holds for repetitions and older results, which have no fingerprints to compare.
std::optional<RunDifference> difference_of_models(const ModelTotals& before, const ModelTotals& now,
                                                  const JobRecord& job, bool has_given_times) {
  const auto of_model = [&](const char* field) {
    return fmt::format("{} of '{}'", field, excerpt(job.model));
  };
  const auto differ = [](Nanoseconds a, Nanoseconds b) { return std::abs(a - b) > 1e-6 * a; };
  if (before.tensors != now.tensors)
    return RunDifference{of_model("the number of tensors"), before.tensors, now.tensors};
  if (before.bytes != now.bytes)
    return RunDifference{of_model("the size in bytes"), before.bytes, now.bytes};
  if (job.ratio_fit || !has_given_times) return std::nullopt;
  if (differ(before.forward_ns, now.forward_ns))
    return RunDifference{of_model("the forward pass in ns"), before.forward_ns, now.forward_ns};
  if (differ(before.backward_ns, now.backward_ns))
    return RunDifference{of_model("the backward pass in ns"), before.backward_ns, now.backward_ns};
  return std::nullopt;
}

std::optional<RunDifference> difference_of_cases(const Result& first, const Result& launch) {
  for (std::size_t i = 0; i < std::min(first.cases.size(), launch.cases.size()); ++i) {
    const CaseRecord& a = first.cases[i];
    const CaseRecord& b = launch.cases[i];
    if (!is_same_case(a, b))
      return RunDifference{fmt::format("case {}", i + 1), launch_case_name(a), launch_case_name(b)};
    if (!is_timed(a) || !is_timed(b)) continue;
    if (a.choice.options != b.choice.options)
      return RunDifference{"the set of options of " + a.choice.strategy, to_json(a.choice.options),
                           to_json(b.choice.options)};
    if (a.choice.strategy == kGivenPlan && a.planned.plan.groups != b.planned.plan.groups)
      return RunDifference{fmt::format("the plan of case {}", i + 1), to_json(a.planned.plan),
                           to_json(b.planned.plan)};
    const auto before = model_totals(first, a);
    const auto now = model_totals(launch, b);
    if (!before || !now) continue;
    if (auto found = difference_of_models(*before, *now, a.job, !has_real_compute(first)))
      return found;
  }
  const Result& shorter = first.cases.size() < launch.cases.size() ? first : launch;
  if (first.cases.size() == launch.cases.size() || !shorter.complete) return std::nullopt;
  return RunDifference{"the number of cases", first.cases.size(), launch.cases.size()};
}

std::optional<RunDifference> difference_of_launches(const Result& first, const Result& launch,
                                                    bool with_bandwidth) {
  const json facts = facts_of_result(first);
  if (auto found = difference_of_setups(facts, facts_of_result(launch))) return found;
  if (auto found = difference_of_cases(first, launch)) return found;
  const bool between_hosts = facts.value("ranks_per_host", json()).size() > 1;
  return with_bandwidth ? difference_of_bandwidths(first, launch, between_hosts) : std::nullopt;
}

InputError damaged_launch(const std::filesystem::path& file, std::string_view why) {
  return InputError(
      fmt::format("{} is not a whole result ({}): run that launch again", file.string(), why));
}

}  // namespace

StoredLaunch read_launch(const std::filesystem::path& file) {
  try {
    Result result = read_result(file);
    if (result.simulated) throw damaged_launch(file, "it is a simulation");
    if (result.cases.empty() && result.complete) throw damaged_launch(file, "it has no case");
    return {.file = file, .result = std::move(result)};
  } catch (const DamagedResult& error) {
    throw damaged_launch(file, error.why());
  }
}

void check_same_benchmark(const StoredLaunch& first, const StoredLaunch& launch,
                          bool with_bandwidth) {
  std::optional<RunDifference> found;
  try {
    found = difference_of_launches(first.result, launch.result, with_bandwidth);
  } catch (const json::exception& error) {
    throw damaged_launch(launch.file, excerpt(error.what(), 200));
  }
  if (!found) return;
  throw InputError(fmt::format(
      "{} is {} in {}, but {} in {}: pool only launches of one benchmark, so move one of them away",
      found->field, found->before, first.file.string(), found->now, launch.file.string()));
}

void check_is_no_copy(const StoredLaunch& earlier, const StoredLaunch& launch) {
  const auto has_same_samples = [](const CaseRecord& a, const CaseRecord& b) {
    return a.timed.samples_ns == b.timed.samples_ns;
  };
  if (std::ranges::none_of(launch.result.cases, is_timed) ||
      !std::ranges::equal(earlier.result.cases, launch.result.cases, has_same_samples))
    return;
  throw InputError(fmt::format("{} has the samples of {}, expected another launch: remove it",
                               launch.file.string(), earlier.file.string()));
}

}  // namespace mergewise
