// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/ratio/ratio_jobs.hpp"

#include "bench/loaders/resized_workload.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <numbers>
#include <set>

namespace mergewise {

std::vector<FittedJob> fitted_jobs_of(const Result& result) {
  std::vector<FittedJob> jobs = result.fitted_jobs;
  std::set<JobKey> known;
  for (const CaseRecord& record : result.cases) {
    const JobRecord& job = record.job;
    if (job.ratio_fit && known.insert(key_of(job)).second)
      jobs.push_back(
          {.model = job.model, .batch = job.batch, .fit = *job.ratio_fit, .ranks = job.ranks});
  }
  return jobs;
}

KeptFits kept_fits(const std::vector<FittedJob>& jobs) {
  KeptFits kept;
  for (const FittedJob& job : jobs)
    kept[job_key(job.model, job.batch, job.fit, job.ranks)] = {.batch = job.batch, .fit = job.fit};
  return kept;
}

RatioJobs::RatioJobs(const std::vector<LoadedWorkload>& workloads, RatioSite site,
                     const KeptFits& kept)
    : site_(std::move(site)) {
  for (const LoadedWorkload& loaded : workloads) {
    if (!loaded.ratio || !loaded.stored.empty()) continue;

    const RatioFit& asked = *loaded.ratio;
    const bool has_fixed_batch = loaded.source.batch_rule == BatchRule::kFixed;
    Job& job = jobs_.emplace_back(
        Job{&loaded, {has_fixed_batch && asked.by_batch ? loaded.workload.batch : 1, asked}});
    if (const auto known = kept.find(key_of(loaded, site_.ranks)); known != kept.end()) {
      const double slower = known->second.fit.slowed.value_or(SlowedLink{}).factor;
      const RatioTerms terms = ratio_terms(site_.profile(loaded), asked.of_compressed());
      job = {&loaded, known->second, slower * terms.all_reduce_ns / asked.requested, -1};
      job.is_kept = true;
    } else if (site_.has_clock && asked.by_batch) {
      expect_batch(job);
    } else if (site_.has_clock) {
      job.chosen.fit = fit_simulated_layers(asked, site_.profile(loaded), site_.rule,
                                            site_.ranks_per_host(loaded));
    }
  }
  std::vector<Job*> settled;
  for (Job& job : jobs_) {
    if (!job.needs_search) settled.push_back(&job);
  }
  skip_repeated_batches(settled);
  for (Job& job : jobs_) make_workload(job);
}

const LoadedWorkload& RatioJobs::job_of(const LoadedWorkload& given) const {
  const auto found = std::ranges::find(jobs_, &given, &Job::given);
  return found == jobs_.end() ? given : found->fitted;
}

bool RatioJobs::needs_search(const LoadedWorkload& job) const {
  return std::ranges::any_of(
      jobs_, [&](const Job& own) { return &own.fitted == &job && own.needs_search; });
}

std::vector<FittedJob> RatioJobs::search(const LoadedWorkload& job) {
  std::vector<Job*> of_model;
  for (Job& own : jobs_) {
    if (own.given->workload.name == job.workload.name) of_model.push_back(&own);
  }
  std::vector<Job*> open = of_model;
  std::erase_if(open, [](const Job* own) { return !own->needs_search; });
  BatchSearch batches = site_.search(*open.at(0)->given);
  for (Job* const own : open) fit_batch(*own, batches);
  skip_repeated_batches(of_model);
  std::vector<FittedJob> found;
  for (Job* const own : open) {
    make_workload(*own);
    found.push_back({.model = own->given->workload.name,
                     .batch = own->chosen.batch,
                     .fit = own->chosen.fit,
                     .ranks = site_.ranks});
  }
  return found;
}

bool RatioJobs::refit_link(const LoadedWorkload& job, Nanoseconds backward_ns) {
  const auto own = std::ranges::find_if(jobs_, [&](const Job& one) { return &one.fitted == &job; });
  const bool may_change =
      own != jobs_.end() && !own->is_kept && own->chosen.fit.by_batch &&
      (site_.link_follows_batch || site_.rule.min_backward_ns > 0 || keeps_batch(*own));
  if (!may_change || own->backward_ns == backward_ns) return false;
  // A link at its own rate represents a training and gets advice, which is worth a small miss.
  constexpr double kBearableMiss = 0.1;
  const double miss =
      own->chosen.fit.requested * backward_ns / link_of(*own).terms.all_reduce_ns - 1;
  if (!changes_link_rate(own->chosen.fit) && std::abs(miss) < kBearableMiss) return false;
  own->backward_ns = backward_ns;
  own->chosen.fit.slowed.reset();
  const auto [terms, latency_only] = link_of(*own);
  if (!fit_link(*own, terms)) own->chosen.fit.slowed = latency_only;
  own->fitted.ratio = own->chosen.fit;
  return true;
}

MinLatencyLink RatioJobs::link_of(const Job& job) const {
  return with_min_latency(job.chosen.fit, site_.profile(*job.given), site_.rule,
                          site_.ranks_per_host(*job.given));
}

bool RatioJobs::keeps_batch(const Job& job) const {
  return site_.rule.keeps(job.given->source.batch_rule);
}

bool RatioJobs::adapts_link(const Job& job, const RatioTerms& terms) const {
  return site_.link_follows_batch || needs_slower_link(job.chosen.fit, terms, site_.rule);
}

// Returns whether the link now gives the ratio for the job's backward pass.
bool RatioJobs::fit_link(Job& job, const RatioTerms& terms) const {
  RatioFit& fit = job.chosen.fit;
  if (site_.link_follows_batch) {
    fit.slowed = fit_link_rate(fit, site_.profile(*job.given), job.backward_ns, site_.rule);
  } else if (fit.requested * job.backward_ns > terms.all_reduce_ns) {
    fit.slowed = slow_link(fit, site_.profile(*job.given), job.backward_ns, site_.rule,
                           site_.ranks_per_host(*job.given));
  }
  return fit.slowed.has_value();
}

void RatioJobs::expect_batch(Job& job) const {
  const RatioTerms terms = link_of(job).terms;
  job.needs_search = true;
  job.backward_ns = terms.all_reduce_ns / job.chosen.fit.requested;
  if (keeps_batch(job)) {
    job.backward_ns = std::max(job.backward_ns, job.given->workload.backward_ns());
    fit_link(job, terms);
    return;
  }
  if (!adapts_link(job, terms)) return;
  // The first power of two that reaches a length takes between once and twice as long.
  job.backward_ns = std::numbers::sqrt2 * site_.rule.min_backward_ns;
  fit_link(job, terms);
}

void RatioJobs::fit_batch(Job& job, BatchSearch& search) const {
  job.needs_search = false;
  std::int64_t& batch = job.chosen.batch;
  RatioFit& fit = job.chosen.fit = job.given->ratio.value();
  if (job.given->source.batch_rule == BatchRule::kFixed) {
    batch = job.given->workload.batch;
    job.backward_ns = search.time_of(batch);
    fit = fit_link_to_batch(fit, site_.profile(*job.given), job.backward_ns, site_.rule,
                            {.link_follows_batch = site_.link_follows_batch},
                            site_.ranks_per_host(*job.given));
    return;
  }
  auto [terms, latency_only] = link_of(job);
  if (keeps_batch(job)) {
    std::tie(batch, job.backward_ns) = search.at_most(job.given->workload.batch);
    if (fit_link(job, terms)) return;
  }
  if (adapts_link(job, terms)) {
    std::tie(batch, job.backward_ns) = search.reaching(site_.rule.min_backward_ns);
    if (fit_link(job, terms)) return;
  }
  const Nanoseconds target =
      std::max(terms.all_reduce_ns / fit.requested, terms.shortest_backward_ns);
  std::tie(batch, job.backward_ns) = search.nearest(target);
  terms.backward_ns = job.backward_ns;
  job.miss = std::abs(std::log(job.backward_ns / target));
  const RatioFit nearest = fit_of_batch(fit, terms, batch);
  // Small batches lie far apart. A link can only be slowed, so it needs a batch that is too long.
  // The limit is half of the tenth by which a job may miss its ratio, and leaves the rest to noise.
  constexpr double kNearEnough = 0.05;
  const bool is_near = nearest.skipped.empty() && job.miss <= kNearEnough;
  const auto longer = search.measured_from(target);
  if (!is_near && site_.rule.min_backward_ns > 0 && longer) {
    Job slowed = job;
    std::tie(slowed.chosen.batch, slowed.backward_ns) = *longer;
    if (fit_link(slowed, terms)) {
      job = std::move(slowed);
      return;
    }
  }
  fit = nearest;
  if (fit.skipped.empty()) fit.slowed = latency_only;
}

void RatioJobs::skip_repeated_batches(std::vector<Job*> jobs) {
  std::ranges::stable_sort(jobs, {}, &Job::miss);
  std::map<std::tuple<std::string, std::string, std::int64_t>, double> ratio_of_batch;
  for (Job* const job : jobs) {
    auto& [batch, fit] = job->chosen;
    if (!fit.by_batch || changes_link_rate(fit) || !fit.skipped.empty()) continue;
    const auto [first, is_new] = ratio_of_batch.try_emplace(
        {job->given->workload.name, fit.compressor, batch}, fit.requested);
    if (is_new) continue;
    fit.slowed.reset();
    fit.skipped =
        fmt::format("comm_ratio {} leads to batch {}, which is measured for comm_ratio {}",
                    fit.requested, batch, first->second);
  }
}

void RatioJobs::make_workload(Job& job) {
  const auto& [batch, fit] = job.chosen;
  job.fitted = fit.by_batch && !job.needs_search ? BatchResizer(*job.given).at(batch) : *job.given;
  job.fitted.ratio = fit;
  Workload& workload = job.fitted.workload;
  if (!fit.by_batch) {
    scale_layer_times(workload, fit.time_scale);
  } else if (job.backward_ns > 0 && workload.backward_ns() > 0) {
    // The budget is divided among the jobs before their layers are measured, so it needs these
    // estimates.
    scale_layer_times(workload, job.backward_ns / workload.backward_ns());
  }
}

}  // namespace mergewise
