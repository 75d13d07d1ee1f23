// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/pooled_launches.hpp"

#include "bench/core/error.hpp"
#include "bench/core/median.hpp"
#include "bench/core/text.hpp"
#include "bench/result/result_reader.hpp"
#include "bench/result/trust.hpp"
#include "bench/verdict/decide.hpp"
#include "bench/verdict/run_text.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

// These keys of a config decide what a case measures. The others only say how long it is measured.
constexpr const char* kMeasuredKeys[] = {"accumulation", "buffers",      "collective",  "compute",
                                         "device",       "graphs",       "link",        "nccl",
                                         "placement",    "min_backward", "min_latency", "ratio_of"};

struct StoredLaunch {
  std::filesystem::path file;
  nlohmann::json config{};
  nlohmann::json options = nlohmann::json::array();
  std::vector<CaseRecord> cases{};
};

StoredLaunch read_launch(const std::filesystem::path& file) {
  const auto damaged = [&](const std::exception& error) {
    return InputError(fmt::format("{} is not a whole result ({}): run that launch again",
                                  file.string(), excerpt(error.what(), 200)));
  };
  StoredLaunch launch{file};
  try {
    nlohmann::json document = read_result_document(file);
    if (document.at("simulated")) throw InputError("it is a simulation");
    launch.config = document.at("config");
    for (nlohmann::json& stored : document.at("cases")) {
      CaseRecord& record = launch.cases.emplace_back(case_with_timeline(stored, false));
      record.spans = {};
      launch.options.push_back(stored.at("options"));
    }
    if (launch.cases.empty()) throw InputError("it has no case");
  } catch (const nlohmann::json::exception& error) {
    throw damaged(error);
  } catch (const InputError& error) {
    throw damaged(error);
  }
  return launch;
}

// A ratio that one launch skipped has no batch of its own.
bool same_case_in_launches(const CaseRecord& a, const CaseRecord& b) {
  return a.workload == b.workload && requested_ratio(a.ratio_fit) == requested_ratio(b.ratio_fit) &&
         (a.batch == b.batch || is_skipped(a.ratio_fit) || is_skipped(b.ratio_fit)) &&
         a.grad_dtype == b.grad_dtype && a.ranks == b.ranks && a.compressor == b.compressor &&
         a.strategy == b.strategy && a.sweep == b.sweep &&
         (!is_timed(a) || !is_timed(b) || a.options == b.options);
}

void check_same_benchmark(const StoredLaunch& first, const StoredLaunch& launch) {
  const auto differs = [&](const std::string& what) {
    return InputError(fmt::format("{} has {} than {}: pool only whole launches of one config",
                                  launch.file.string(), what, first.file.string()));
  };
  for (const char* key : kMeasuredKeys) {
    const auto value = [&](const StoredLaunch& of) {
      return of.config.is_object() ? of.config.value(key, nlohmann::json()) : nlohmann::json();
    };
    if (value(first) != value(launch)) throw differs(fmt::format("another `{}`", key));
  }
  if (!std::ranges::equal(first.cases, launch.cases, same_case_in_launches))
    throw differs("other cases");
}

// A copy of a launch is no independent sample, and would make every confidence interval too narrow.
void check_is_no_copy(const StoredLaunch& earlier, const StoredLaunch& launch) {
  if (std::ranges::none_of(launch.cases, is_timed) ||
      !std::ranges::equal(earlier.cases, launch.cases, {}, &CaseRecord::samples_ns,
                          &CaseRecord::samples_ns))
    return;
  throw InputError(fmt::format("{} has the samples of {}, expected another launch: remove it",
                               launch.file.string(), earlier.file.string()));
}

nlohmann::json spread_json(std::span<const StoredLaunch> launches, std::size_t index) {
  nlohmann::json medians = nlohmann::json::array();
  std::vector<double> known;
  for (const StoredLaunch& launch : launches) {
    const CaseRecord& record = launch.cases[index];
    medians.push_back(nullptr);
    if (!is_timed(record)) continue;
    known.push_back(record.summary.value().median);
    medians.back() = known.back();
  }
  const CaseRecord& first = launches.front().cases[index];
  nlohmann::json out{{"workload", first.workload},     {"batch", first.batch},
                     {"strategy", first.strategy},     {"options", launches.front().options[index]},
                     {"compressor", first.compressor}, {"ranks", first.ranks},
                     {"medians_ns", medians},          {"spread", nullptr}};
  if (known.size() == launches.size())
    out["spread"] = (std::ranges::max(known) - std::ranges::min(known)) / median(known);
  if (first.ratio_fit) out["requested_comm_ratio"] = first.ratio_fit->requested;
  if (!first.sweep.empty()) out["sweep"] = first.sweep;
  return out;
}

}  // namespace

PooledLaunches pool_launches(const std::filesystem::path& directory,
                             const std::vector<std::filesystem::path>& results) {
  std::vector<StoredLaunch> launches;
  nlohmann::json names = nlohmann::json::array();
  for (const std::filesystem::path& result : results) {
    StoredLaunch launch = read_launch(directory / result);
    if (!launches.empty()) check_same_benchmark(launches.front(), launch);
    for (const StoredLaunch& earlier : launches) check_is_no_copy(earlier, launch);
    launches.push_back(std::move(launch));
    names.push_back(result.generic_string());
  }
  std::vector<std::span<const CaseRecord>> cases;
  for (const StoredLaunch& launch : launches) cases.emplace_back(launch.cases);
  const StrategyVerdict verdict = decide_verdict(StepEvidence(cases));
  nlohmann::json spreads = nlohmann::json::array();
  for (std::size_t i = 0; i < cases.front().size(); ++i)
    spreads.push_back(spread_json(launches, i));
  PooledLaunches pooled{{}, pooled_summary(cases, verdict), launches.front().cases, verdict};
  *pooled.document = {{"schema", kLaunchesSchema},
                      {"launches", launches.size()},
                      {"results", std::move(names)},
                      {"cases", std::move(spreads)},
                      {"verdict", to_json(verdict)}};
  return pooled;
}

}  // namespace mergewise
