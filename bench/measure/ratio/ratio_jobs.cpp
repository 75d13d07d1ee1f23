// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/ratio/ratio_jobs.hpp"

#include "bench/loaders/resized_workload.hpp"
#include "bench/result/result_reader.hpp"
#include "bench/result/resume.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <set>

namespace mergewise {
namespace {

struct FittedJob {
  const LoadedWorkload* given;
  KeptFit chosen;
  Nanoseconds backward_ns = 0;  // that real GEMMs are expected to take; 0 if it is unknown
  double miss = 0;              // the logarithm of the factor between the two ratios
};

void skip_repeated_batches(std::vector<FittedJob>& jobs) {
  std::ranges::stable_sort(jobs, {}, &FittedJob::miss);
  std::map<std::tuple<std::string, std::string, std::int64_t>, double> ratio_of_batch;
  for (FittedJob& job : jobs) {
    auto& [batch, fit] = job.chosen;
    if (!fit.by_batch || fit.slowed || !fit.skipped.empty()) continue;
    const auto [first, is_new] = ratio_of_batch.try_emplace(
        {job.given->workload.name, fit.compressor, batch}, fit.requested);
    if (is_new) continue;
    fit.skipped =
        fmt::format("comm_ratio {} leads to batch {}, which is measured for comm_ratio {}",
                    fit.requested, batch, first->second);
  }
}

void fit_timed_layers(FittedJob& job, const RatioTerms& terms, const RatioSite& site) {
  RatioFit& fit = job.chosen.fit;
  fit = needs_slower_link(fit, terms, site.rule)
            ? fit_simulated_layers(fit, site.profile(*job.given, true), site.rule,
                                   site.ranks_per_host(*job.given))
            : fit_layer_times(fit, terms);
}

void fit_batch(FittedJob& job, RatioTerms terms, const RatioSite& site, BatchSearch& search) {
  std::int64_t& batch = job.chosen.batch;
  RatioFit& fit = job.chosen.fit;
  const auto slows_link = [&] {
    if (fit.requested * job.backward_ns > terms.all_reduce_ns) {
      fit.slowed = slow_link(fit, site.profile(*job.given, true), job.backward_ns, site.rule,
                             site.ranks_per_host(*job.given));
    }
    return fit.slowed.has_value();
  };
  if (needs_slower_link(fit, terms, site.rule)) {
    std::tie(batch, job.backward_ns) = search.reaching(site.rule.min_backward_ns);
    if (slows_link()) return;
  }
  const Nanoseconds target =
      std::max(terms.all_reduce_ns / fit.requested, terms.shortest_backward_ns);
  std::tie(batch, job.backward_ns) = search.nearest(target);
  terms.backward_ns = job.backward_ns;
  job.miss = std::abs(std::log(job.backward_ns / target));
  const RatioFit nearest = fit_of_batch(fit, terms, batch);
  // Even one sample may take longer than the ratio allows.
  if (nearest.skipped.empty() || site.rule.min_backward_ns == 0 || !slows_link()) fit = nearest;
}

LoadedWorkload workload_of_job(const FittedJob& job) {
  const auto& [batch, fit] = job.chosen;
  LoadedWorkload loaded = fit.by_batch ? BatchResizer(*job.given).at(batch) : *job.given;
  loaded.ratio = fit;
  Workload& workload = loaded.workload;
  if (!fit.by_batch) {
    scale_layer_times(workload, fit.time_scale);
  } else if (job.backward_ns > 0 && workload.backward_ns() > 0) {
    // The budget is divided among the jobs before their layers are measured, so it needs these
    // estimates.
    scale_layer_times(workload, job.backward_ns / workload.backward_ns());
  }
  return loaded;
}

}  // namespace

nlohmann::json fitted_jobs_of(const nlohmann::json& result) {
  std::set<nlohmann::json> jobs;
  for (const nlohmann::json& record : result.at("cases")) {
    if (ratio_fit_from(record.at("workload")))
      jobs.insert(nlohmann::json{{"workload", record["workload"]}, {"ranks", record.at("ranks")}});
  }
  return jobs;
}

KeptFits kept_fits(const nlohmann::json& fitted_jobs) {
  KeptFits kept;
  for (const nlohmann::json& job : fitted_jobs) {
    const nlohmann::json& workload = job.at("workload");
    const KeptFit chosen{workload.at("batch"), ratio_fit_from(workload).value()};
    kept[job_id(workload.at("name"), chosen.batch, chosen.fit, job.at("ranks"))] = chosen;
  }
  return kept;
}

std::map<const LoadedWorkload*, LoadedWorkload> fit_ratios(
    const std::vector<LoadedWorkload>& workloads, const RatioSite& site, const KeptFits& kept) {
  std::vector<FittedJob> jobs;
  std::map<std::string, BatchSearch> searches;  // by model
  for (const LoadedWorkload& loaded : workloads) {
    if (!loaded.ratio || !loaded.stored.empty()) continue;
    const Workload& workload = loaded.workload;
    FittedJob& job = jobs.emplace_back(FittedJob{&loaded, {1, *loaded.ratio}});
    const RatioFit& asked = *loaded.ratio;
    const RatioTerms terms = ratio_terms(site.profile(loaded, false), asked.of_compressed());
    if (const auto known = kept.find(job_id(workload.name, workload.batch, asked, site.ranks));
        known != kept.end()) {
      const double slower = known->second.fit.slowed.value_or(SlowedLink{}).factor;
      job = {&loaded, known->second, slower * terms.all_reduce_ns / asked.requested, -1};
    } else if (site.has_clock && !asked.by_batch) {
      fit_timed_layers(job, terms, site);
    } else if (site.has_clock) {
      if (!searches.contains(workload.name)) searches.emplace(workload.name, site.search(loaded));
      fit_batch(job, terms, site, searches.at(workload.name));
    }
  }
  skip_repeated_batches(jobs);
  std::map<const LoadedWorkload*, LoadedWorkload> fitted;
  for (const FittedJob& job : jobs) fitted.emplace(job.given, workload_of_job(job));
  return fitted;
}

}  // namespace mergewise
