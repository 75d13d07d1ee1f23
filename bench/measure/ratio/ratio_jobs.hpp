// SPDX-License-Identifier: Apache-2.0
// Brings the workloads of a run to the ratios that its config asks for.
#pragma once

#include "bench/loaders/load_workloads.hpp"
#include "bench/measure/ratio/batch_search.hpp"
#include "bench/plan/min_latency.hpp"
#include "bench/result/result.hpp"

#include <functional>
#include <list>
#include <map>
#include <string>
#include <vector>

namespace mergewise {

/// What an earlier launch, or an earlier part of this run, chose for a job.
struct KeptFit {
  std::int64_t batch = 1;
  RatioFit fit;
};
using KeptFits = std::map<JobKey, KeptFit>;

/// Returns what a result has chosen for each job with a ratio. It is small enough to send to all
/// ranks.
[[nodiscard]] std::vector<FittedJob> fitted_jobs_of(const Result& result);
[[nodiscard]] KeptFits kept_fits(const std::vector<FittedJob>& jobs);

/// The ranks that a job runs on.
struct RatioSite {
  int ranks = 1;
  /// Returns a job's profile with its first compressor, and without waits.
  std::function<Profile(const LoadedWorkload&)> profile;
  /// Without a clock, simulated layers keep their times, and GEMMs get batch 1.
  bool has_clock = true;
  /// Returns a search over the batches of a workload. The workload outlives it.
  std::function<BatchSearch(const LoadedWorkload&)> search{};
  RatioRule rule{};
  /// Returns how many ranks of a host exchange a job's compressed gradients as one.
  std::function<int(const LoadedWorkload&)> ranks_per_host = [](const LoadedWorkload&) {
    return 1;
  };
  bool link_follows_batch = false;  ///< The link is emulated, and may get any rate.
};

/// Owns the job of each workload that asks for a ratio. Those of a repeated result are left out,
/// because they have their ratio. A search for batches takes long, so it waits until its model's
/// turn. Until then, the model's jobs have only the times that they are expected to get.
class RatioJobs {
 public:
  /// `workloads` must outlive this object.
  RatioJobs(const std::vector<LoadedWorkload>& workloads, RatioSite site, const KeptFits& kept);

  /// Returns the job of one of the workloads, which is the workload itself if it has none. The
  /// address stays valid, but search() changes the job.
  [[nodiscard]] const LoadedWorkload& job_of(const LoadedWorkload& given) const;
  [[nodiscard]] bool needs_search(const LoadedWorkload& job) const;
  /// Finds the batches of all jobs of this job's model, and returns them. Of the ratios that lead
  /// to one batch at the link's own rate, all but the nearest are skipped.
  std::vector<FittedJob> search(const LoadedWorkload& job);
  /// Fits the link of a job with real layers to this backward pass, if its search had seen another
  /// one. The batch stays, and so does a link that was kept. Returns whether the job has changed.
  bool refit_link(const LoadedWorkload& job, Nanoseconds backward_ns);

 private:
  struct Job {
    const LoadedWorkload* given;
    KeptFit chosen;
    Nanoseconds backward_ns = 0;  // that real GEMMs are expected to take; 0 if it is unknown
    double miss = 0;              // the logarithm of the factor between the two ratios
    bool needs_search = false;
    LoadedWorkload fitted{};
    bool is_kept = false;
  };

  [[nodiscard]] MinLatencyLink link_of(const Job& job) const;
  [[nodiscard]] bool keeps_batch(const Job& job) const;
  [[nodiscard]] bool adapts_link(const Job& job, const RatioTerms& terms) const;
  bool fit_link(Job& job, const RatioTerms& terms) const;
  void expect_batch(Job& job) const;
  void fit_batch(Job& job, BatchSearch& search) const;
  static void skip_repeated_batches(std::vector<Job*> jobs);
  static void make_workload(Job& job);

  RatioSite site_;
  std::list<Job> jobs_;
};

}  // namespace mergewise
