// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/terminal/run_conditions.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/run_modes.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/distributed/control/placement.hpp"
#include "bench/measure/cluster_check/rank_facts.hpp"
#include "bench/measure/terminal/device_line.hpp"
#include "bench/plan/min_latency.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/job_link.hpp"
#include "bench/result/trust.hpp"
#include "bench/result/untimed.hpp"
#include "bench/verdict/scaling_tables.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <map>
#include <set>

namespace mergewise {
namespace {

bool is_slowed(const CaseRecord& record) {
  return record.job.ratio_fit && record.job.ratio_fit->slowed;
}

bool has_other_rate(const CaseRecord& record) {
  return record.job.ratio_fit && changes_link_rate(*record.job.ratio_fit);
}

std::string link_phrase(const std::vector<CaseRecord>& cases) {
  const auto all_have = [&](std::initializer_list<Flag> flags) {
    return std::ranges::all_of(
        cases, [&](const CaseRecord& record) { return record.outcome.flags.has_any(flags); });
  };
  if (all_have({Flag::kOneRank})) return "none, since one rank sends nothing";
  if (std::ranges::any_of(cases, is_on_named_network))
    return "modeled, by holding each collective to its time on the named network";
  const auto slowed = std::ranges::count_if(cases, has_other_rate);
  const bool sped_up = std::ranges::any_of(cases, [](const CaseRecord& record) {
    return is_slowed(record) && record.job.ratio_fit->slowed->factor < 1;
  });
  std::string remark = slowed == 0 ? "" : ", and slowed";
  if (sped_up) remark = ", at a rate that follows the batch";
  if (slowed > 0 && slowed < std::ssize(cases)) remark += " in some jobs";
  for (const CaseRecord& record : cases) {
    if (!record.timed.link || is_slowed(record)) continue;
    return fmt::format("emulated ({:.6g} Gbit/s, {} of latency){}", record.timed.link->gbps,
                       human_time(record.timed.link->a_us * 1e3), remark);
  }
  if (all_have({Flag::kOneRank, Flag::kLinkEmulated})) return "emulated" + remark;
  return (all_have({Flag::kOneRank, Flag::kOneHost}) ? "real, within one host"
                                                     : "real, between hosts") +
         remark;
}

// The latency decides how many buckets pay, so the line has it unless `phrase` has given it.
std::string with_latency(const std::string& phrase, const std::vector<CaseRecord>& cases) {
  const std::string latency = fitted_latency_text(cases);
  if (latency.empty() || phrase.contains(", " + latency + " of latency")) return phrase;
  const bool all_have_ratios = std::ranges::all_of(
      cases, [](const CaseRecord& record) { return record.job.ratio_fit.has_value(); });
  return fmt::format("{}, with {} of latency{}", phrase, latency,
                     all_have_ratios ? "" : " in the jobs with a ratio");
}

// Model files and profiles have their own times, and only a `model` gets those of a GPU.
std::string simulated_layers_phrase(const nlohmann::json& config) {
  const auto is_modeled = [](const nlohmann::json& job) { return job.contains("model"); };
  const auto accelerator = "/compute/accelerator"_json_pointer;
  const bool has_modeled_times =
      config.contains(accelerator) &&
      std::ranges::any_of(config.value("workloads", nlohmann::json::array_t()), is_modeled);
  if (!has_modeled_times) return "simulated (the layers only wait)";
  std::string gpu = std::filesystem::path(config.at(accelerator).get<std::string>()).stem();
  for (char& letter : gpu)
    letter = static_cast<char>(std::toupper(static_cast<unsigned char>(letter)));
  return fmt::format("simulated (the layers only wait for the {}'s times)", gpu);
}

std::string stand_in_sentence(const Result& result) {
  const auto ranks_of = [](const CaseRecord& record) { return record.job.ranks; };
  const auto [fewest, most] = std::ranges::minmax_element(result.cases, {}, ranks_of);
  const JobRecord& job = most->job;
  if (job.running_ranks >= job.ranks) return "";
  const bool on_gpus = is_gpu(device_of(result));
  const std::string subject =
      job.running_ranks == 1
          ? fmt::format("One {} stands", on_gpus ? "GPU" : "process")
          : fmt::format("{} {} stand", job.running_ranks, on_gpus ? "GPUs" : "processes");
  return fmt::format(" {} for {}{} ranks.", subject, fewest->job.ranks < job.ranks ? "up to " : "",
                     job.ranks);
}

// Eight thread blocks slow some GEMMs down far more than two do, and NCCL's own number may differ.
std::string held_blocks_sentence(std::span<const CaseRecord> cases) {
  std::set<int> blocks;
  for (const CaseRecord& record : cases) {
    if (record.timed.link && record.timed.link->blocks > 0)
      blocks.insert(record.timed.link->blocks);
  }
  if (blocks.empty()) return "";
  const std::string fewest = blocks.size() > 1 ? fmt::format("{} to ", *blocks.begin()) : "";
  return fmt::format(" A collective holds {}{}.", fewest, counted(*blocks.rbegin(), "SM"));
}

// MergeComp's paper times the candidates of its search.
std::string predicted_search_sentence(const Result& result) {
  const bool is_predicted = std::ranges::any_of(result.cases, [](const CaseRecord& record) {
    return record.choice.strategy == "mergecomp" && record.planned.probes.empty() &&
           is_timed(record) && !is_swept(record);
  });
  const bool was_asked = fact_text(*result.config, "/search") == name_of(SearchMode::kModel);
  return is_predicted && was_asked ? " MergeComp predicted its candidate plans, and timed none."
                                   : "";
}

std::string compute_and_link(const Result& result) {
  if (std::ranges::none_of(result.cases, is_timed)) return "";
  const bool simulated = std::ranges::any_of(result.cases, [](const CaseRecord& record) {
    return record.timed.compression && record.timed.compression->simulated;
  });
  std::string compute =
      has_real_compute(result) ? "real GEMMs" : simulated_layers_phrase(*result.config);
  const auto on_gpus = std::ranges::find_if(
      result.cases, [](const CaseRecord& record) { return record.set.compute.has_value(); });
  if (on_gpus != result.cases.end()) {
    const GpuCompute& layers = on_gpus->set.compute.value();
    compute += fmt::format(" in {}, {}", layers.precision,
                           layers.pace ? "at the pace of eager PyTorch (host: eager)"
                                       : "as fast as the GPU can (host: none)");
  }
  return fmt::format("Compute: {}.{} Link: {}.{}{}", compute,
                     simulated ? " Compressors: simulated." : "",
                     with_latency(link_phrase(result.cases), result.cases),
                     stand_in_sentence(result), held_blocks_sentence(result.cases));
}

std::string range_of_factors(const std::vector<double>& values) {
  const std::string least = ratio_text(std::ranges::min(values));
  const std::string most = ratio_text(std::ranges::max(values));
  return least == most ? least : least + " to " + most;
}

// Has the first case of each job that was not skipped.
using MeasuredJobs = std::map<std::size_t, std::size_t>;

// A resumed run may have had other hosts.
std::string ranks_and_hosts(std::span<const CaseRecord> cases) {
  const auto [fewest, most] = std::ranges::minmax_element(
      cases, {}, [](const CaseRecord& record) { return record.job.ranks; });
  std::vector<std::string> placements;
  for (const CaseRecord& record : cases) {
    if (record.job.ranks < most->job.ranks || record.set.hosts.empty()) continue;
    std::string hosts = hosts_text(record.set.hosts);
    add_if_new(placements, std::move(hosts));
  }
  const int running = most->job.running_ranks;
  return (fewest->job.ranks < most->job.ranks ? fmt::format("{} to ", fewest->job.ranks) : "") +
         counted(most->job.ranks, "rank") +
         (running < most->job.ranks ? fmt::format(", of which {} ran", running) : "") +
         (placements.empty() ? "" : " on " + join(placements, ", and later on "));
}

std::string ratio_sentence(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  std::map<std::size_t, double> of_jobs;
  std::set<std::string> counted_ones;
  for (const JobRanking& ranking : verdict.rankings) {
    const std::size_t first = ranking.cases.front();
    const std::optional<double> ratio = verdict.rows[first].comm_ratio;
    if (!ratio || !of_jobs.try_emplace(ranking.job, *ratio).second) continue;
    const std::string compressor = counted_compressor(cases[first].job.ratio_fit);
    counted_ones.insert(compressor.empty() ? "none" : compressor);
  }
  if (of_jobs.empty()) return "";
  std::vector<double> ratios;
  for (const auto& [job, ratio] : of_jobs) ratios.push_back(ratio);
  const char* what = " the compressed gradients";
  if (counted_ones.contains("none"))
    what = counted_ones.size() > 1 ? " the gradients after any compression" : "";
  return fmt::format(" Sending{} takes {} times as long as the backward pass.", what,
                     range_of_factors(ratios));
}

std::string adaptation_sentence(const StrategyVerdict& verdict, const MeasuredJobs& jobs) {
  std::vector<double> scaled;
  std::vector<double> slowed;
  for (const auto& [job, index] : jobs) {
    const CaseRow& row = verdict.rows[index];
    if (row.time_scale.value_or(1) != 1) scaled.push_back(row.time_scale.value_or(1));
    if (row.link_slowed_by) slowed.push_back(*row.link_slowed_by);
  }
  const auto in_some = [&](const std::vector<double>& factors) {
    return factors.size() < jobs.size() ? " in " + counted(std::ssize(factors), "job") : "";
  };
  std::vector<std::string> changes;
  if (!scaled.empty())
    changes.push_back("its layer times scaled by " + range_of_factors(scaled) + in_some(scaled));
  if (!slowed.empty()) {
    const bool is_sped_up = std::ranges::min(slowed) < 1;
    // Over several jobs, the factors lie so far apart that only the rates mean something.
    const std::string factor = slowed.size() == 1 ? " " + ratio_text(slowed[0]) + " times" : "";
    changes.push_back(
        (is_sped_up ? "its link at a rate that follows the batch" : "its link slowed" + factor) +
        in_some(slowed));
  }
  if (changes.empty()) return "";
  return fmt::format(" To reach {}, the run had {}.", jobs.size() > 1 ? "the ratios" : "that ratio",
                     join(changes, ", and "));
}

std::string rates_sentence(const Result& result) {
  std::vector<double> rates;
  std::set<std::string> seen;
  for (const CaseRecord& record : result.cases) {
    if (!is_timed(record) || !seen.insert(record.set.profile).second) continue;
    if (const auto gbps = fitted_gbps(record, result.profiles)) rates.push_back(*gbps);
  }
  if (rates.empty()) return "";
  const std::string least = rate_text(std::ranges::min(rates));
  const std::string most = rate_text(std::ranges::max(rates));
  return fmt::format(" The link then has {} Gbit/s.",
                     least == most ? least : least + " to " + most);
}

// The table has the batches that were fitted to a ratio, and tells those of one model apart.
std::string batches_phrase(std::span<const CaseRecord> cases, const MeasuredJobs& jobs) {
  std::set<std::int64_t> all;
  std::vector<std::string> of_models;
  std::set<std::string> models;
  bool has_ratio = false;
  for (const auto& [job, index] : jobs) {
    const JobRecord& own = cases[index].job;
    all.insert(own.batch);
    models.insert(own.model);
    add_if_new(of_models, fmt::format("{} for {}", own.batch, own.model));
    has_ratio = has_ratio || own.ratio_fit;
  }
  if (all.size() == 1) return fmt::format(" at batch {}", *all.begin());
  const bool are_in_table = has_ratio || of_models.size() > models.size();
  return are_in_table ? "" : " at batch " + join_with_and(of_models);
}

std::string job_line(const Result& result, const StrategyVerdict& verdict) {
  const std::span<const CaseRecord> cases = result.cases;
  MeasuredJobs jobs;
  for (const JobRanking& ranking : verdict.rankings) {
    if (!is_skipped(cases[ranking.cases.front()].job.ratio_fit))
      jobs.try_emplace(ranking.job, ranking.cases.front());
  }
  if (jobs.empty()) return "";
  const CaseRecord& first = cases[jobs.begin()->second];
  const auto all_have = [&](auto member) {
    return std::ranges::all_of(
        jobs, [&](const auto& job) { return cases[job.second].job.*member == first.job.*member; });
  };
  std::string line = "Job: " + workload_label(first) + ", ";
  const bool scales = has_scaling_tables(cases, verdict);
  if (jobs.size() > 1 && !(scales && all_have(&JobRecord::model) && all_have(&JobRecord::batch))) {
    line = fmt::format("Jobs: {}", jobs.size());
    line += batches_phrase(cases, jobs);
    if (first.job.grad_dtype != DType::kFloat32 && all_have(&JobRecord::grad_dtype))
      line += fmt::format(", with {} gradients", name_of(first.job.grad_dtype));
    line += ", with ";
  }
  const std::string densities = densities_text(cases, verdict.rows);
  const bool has_one_network = jobs.size() == 1 && is_on_named_network(first);
  const std::string network =
      has_one_network
          ? ", modeled on " + network_title(first.job.cluster, first.job.gbps, first.job.latency_us)
          : "";
  std::string of_ranks =
      scales ? one_rank_sentence(cases, verdict) : ratio_sentence(cases, verdict);
  if (scales && !of_ranks.empty()) of_ranks.insert(0, " ");
  return line + ranks_and_hosts(cases) + network + "." + of_ranks +
         predicted_search_sentence(result) + adaptation_sentence(verdict, jobs) +
         rates_sentence(result) + (densities.empty() ? "" : " " + densities) +
         (verdict.conditions.empty() ? "" : " " + join(verdict.conditions, " ")) +
         (verdict.launches > 1 ? fmt::format(" These are {} launches together.", verdict.launches)
                               : "");
}

}  // namespace

Conditions run_conditions(const Result& first, const StrategyVerdict& verdict) {
  const auto has_link = [](const CaseRecord& record) { return record.timed.link.has_value(); };
  const auto is_alone = [](const CaseRecord& record) { return record.job.running_ranks <= 1; };
  const bool emulates_nccl =
      std::ranges::any_of(first.cases, has_link) && std::ranges::all_of(first.cases, is_alone);
  std::string device = device_line(*first.environment, emulates_nccl);
  device.pop_back();
  return {.device = std::move(device),
          .compute_and_link = compute_and_link(first),
          .job = job_line(first, verdict)};
}

}  // namespace mergewise
