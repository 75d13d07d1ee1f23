// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/pooled_launches.hpp"

#include "bench/core/error.hpp"
#include "bench/core/median.hpp"
#include "bench/core/text.hpp"
#include "bench/plan/min_latency.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/json_values.hpp"
#include "bench/result/one_speed.hpp"
#include "bench/result/trust.hpp"
#include "bench/verdict/decide.hpp"
#include "bench/verdict/stored_launch.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <map>

namespace mergewise {
namespace {

constexpr std::size_t kMaxNamedCases = 5;

std::string launch_name(const std::filesystem::path& result) {
  return excerpt(result.parent_path().filename().string());
}

// They are most of a result's size, and only those of the first launch are shown.
void drop_timelines(Result& result) {
  for (CaseRecord& record : result.cases) {
    record.recorded.spans = std::vector<MeasuredSpan>();
    record.predicted.spans = std::vector<Span>();
    record.diagnosis = {};
  }
}

// Returns the launches that have all cases that any of them has.
std::vector<StoredLaunch> usable_launches(const std::filesystem::path& directory,
                                          const std::vector<std::filesystem::path>& results,
                                          bool check_bandwidth, std::vector<std::string>& notes) {
  std::vector<StoredLaunch> launches;
  std::size_t most = 0;
  for (const std::filesystem::path& result : results) {
    std::error_code unreadable;
    if (!std::filesystem::exists(directory / result, unreadable) && !unreadable) {
      notes.push_back(fmt::format("{} has no result, and is left out.", launch_name(result)));
      continue;
    }
    StoredLaunch launch = read_launch(directory / result);
    const auto is_complete = [](const StoredLaunch& other) { return other.result.complete; };
    if (std::ranges::any_of(launches, is_complete)) drop_timelines(launch.result);
    // Bandwidths and missing fields make the comparison intransitive, so all pairs are compared.
    for (const StoredLaunch& earlier : launches) {
      check_same_benchmark(earlier, launch, check_bandwidth);
      check_is_no_copy(earlier, launch);
    }
    most = std::max(most, launch.result.cases.size());
    launches.push_back(std::move(launch));
  }
  for (const StoredLaunch& launch : launches) {
    if (launch.result.complete) continue;
    notes.push_back(fmt::format(
        "{} is not finished, {}: finish it with --resume.", launch_name(launch.file),
        launch.result.cases.size() < most ? "and is left out" : "so it lacks samples or cases"));
  }
  std::erase_if(launches, [&](const StoredLaunch& launch) {
    return launch.result.cases.size() < std::max<std::size_t>(most, 1);
  });
  if (launches.size() >= 2) return launches;
  throw InputError(fmt::format("{} has {} to pool, expected at least two. {}", directory.string(),
                               launches.empty() ? "no launch" : "one launch", join(notes, " ")));
}

// A case is ranked only if every launch has its time.
std::string unranked_cases_note(std::span<const StoredLaunch> launches,
                                const StrategyVerdict& verdict) {
  const std::span<const CaseRecord> cases = launches.front().result.cases;
  std::vector<std::string> phrases;
  for (std::size_t i = 0; i < cases.size(); ++i) {
    std::vector<std::string> lacking;
    const CaseRecord* worst = nullptr;
    for (const StoredLaunch& launch : launches) {
      if (is_timed(launch.result.cases[i])) continue;
      lacking.push_back(launch_name(launch.file));
      if (worst == nullptr || launch.result.cases[i].outcome.status == CaseStatus::kFailed)
        worst = &launch.result.cases[i];
    }
    if (worst == nullptr) continue;
    const bool failed = worst->outcome.status == CaseStatus::kFailed;
    if (!failed && lacking.size() == launches.size()) continue;
    phrases.push_back(
        fmt::format("`{}`{} on {} {} in {} ({})", excerpt(verdict.rows[i].label),
                    cases[i].set.compressor == "none" ? "" : " with " + cases[i].set.compressor,
                    job_name(cases, verdict, i), failed ? "failed" : "has no time",
                    join_with_and(lacking, kMaxNamedCases), excerpt(worst->outcome.reason, 200)));
  }
  return phrases.empty() ? "" : "Not ranked: " + join_with_and(phrases, kMaxNamedCases) + ".";
}

// Returns the least and the greatest value of everything that the launches fitted differently.
nlohmann::json fitted_ranges(std::span<const StoredLaunch> launches, std::size_t index) {
  std::map<std::string, std::vector<double>> values;
  for (const StoredLaunch& launch : launches) {
    const CaseRecord& record = launch.result.cases[index];
    if (!record.job.ratio_fit || is_skipped(record.job.ratio_fit)) continue;
    values["batch"].push_back(static_cast<double>(record.job.batch));
    values["time_scale"].push_back(record.job.ratio_fit->time_scale);
    values["link_slowed_by"].push_back(
        changes_link_rate(*record.job.ratio_fit) ? record.job.ratio_fit->slowed->factor : 1);
  }
  nlohmann::json ranges = nlohmann::json::object();
  for (const auto& [key, all] : values) {
    const auto [least, greatest] = std::ranges::minmax(all);
    if (least < greatest) ranges[key] = {least, greatest};
  }
  return ranges;
}

// Tells the reader that the launches ran different jobs, and how far apart they are at most.
std::string fitted_note(std::span<const StoredLaunch> launches, const StrategyVerdict& verdict) {
  double widest_factor = 1;
  std::string widest;
  for (const JobRanking& ranking : verdict.rankings) {
    const std::size_t index = ranking.cases.front();
    const nlohmann::json ranges = fitted_ranges(launches, index);
    for (const auto& [key, words] : {std::pair("batch", "batch is"),
                                     {"time_scale", "layer times are scaled by"},
                                     {"link_slowed_by", "link is slowed by a factor of"}}) {
      if (!ranges.contains(key)) continue;
      const auto [least, greatest] = ranges[key].get<std::pair<double, double>>();
      if (greatest / least <= widest_factor) continue;
      widest_factor = greatest / least;
      widest = fmt::format("{}, where the {} {:.4g} to {:.4g}",
                           job_name(launches.front().result.cases, verdict, index), words, least,
                           greatest);
    }
  }
  if (widest.empty()) return "";
  return fmt::format(
      "The launches fitted their own jobs to a ratio, so the changes are against each launch's own "
      "baseline. They differ most on {}.",
      widest);
}

nlohmann::json spread_json(std::span<const StoredLaunch> launches, std::size_t index) {
  nlohmann::json medians = nlohmann::json::array();
  std::vector<double> known;
  for (const StoredLaunch& launch : launches) {
    const CaseRecord& record = launch.result.cases[index];
    medians.push_back(nullptr);
    if (!is_timed(record)) continue;
    known.push_back(record.timed.summary.value().median);
    medians.back() = known.back();
  }
  const CaseRecord& first = launches.front().result.cases[index];
  nlohmann::json out{{"workload", first.job.model},
                     {"batch", first.job.batch},
                     {"strategy", first.choice.strategy},
                     {"options", to_json(first.choice.options)},
                     {"compressor", first.set.compressor},
                     {"ranks", first.job.ranks},
                     {"medians_ns", medians},
                     {"spread", nullptr}};
  if (known.size() == launches.size())
    out["spread"] = (std::ranges::max(known) - std::ranges::min(known)) / median(known);
  if (first.job.ratio_fit) out["requested_comm_ratio"] = first.job.ratio_fit->requested;
  if (nlohmann::json ranges = fitted_ranges(launches, index); !ranges.empty())
    out["fitted"] = std::move(ranges);
  if (!first.job.cluster.empty()) {
    out["cluster"] = first.job.cluster;
    out["gbps"] = first.job.gbps;
    out["latency_us"] = or_null(first.job.latency_us);
  }
  if (!first.choice.sweep.empty()) out["sweep"] = first.choice.sweep;
  return out;
}

}  // namespace

PooledLaunches pool_launches(const std::filesystem::path& directory,
                             const std::vector<std::filesystem::path>& results,
                             bool check_bandwidth) {
  std::vector<std::string> notes;
  std::vector<StoredLaunch> launches = usable_launches(directory, results, check_bandwidth, notes);
  nlohmann::json names = nlohmann::json::array();
  nlohmann::json run_ids = nlohmann::json::array();
  for (const StoredLaunch& launch : launches) {
    names.push_back(
        (launch.file.parent_path().filename() / launch.file.filename()).generic_string());
    run_ids.push_back(launch.result.run_id);
  }
  std::vector<std::span<CaseRecord>> cases;
  for (StoredLaunch& launch : launches) cases.emplace_back(launch.result.cases);
  correct_to_one_speed(cases);
  const StrategyVerdict verdict = decide_verdict(
      StepEvidence(std::vector<std::span<const CaseRecord>>(std::from_range, cases)));
  nlohmann::json spreads = nlohmann::json::array();
  for (std::size_t i = 0; i < cases.front().size(); ++i)
    spreads.push_back(spread_json(launches, i));
  notes.insert(notes.end(),
               {unranked_cases_note(launches, verdict), fitted_note(launches, verdict)});
  std::erase(notes, "");
  PooledLaunches pooled{.document = {}, .verdict = verdict, .notes = notes};
  for (StoredLaunch& launch : launches) pooled.results.push_back(std::move(launch.result));
  *pooled.document = {{"schema", kLaunchesSchema},
                      {"launches", launches.size()},
                      {"results", std::move(names)},
                      {"run_ids", std::move(run_ids)},
                      {"notes", notes},
                      {"cases", std::move(spreads)},
                      {"verdict", to_json(verdict)}};
  return pooled;
}

}  // namespace mergewise
