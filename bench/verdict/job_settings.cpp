// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/job_settings.hpp"

#include "bench/core/size_list.hpp"
#include "bench/result/memory_flags.hpp"
#include "bench/strategies/ddp.hpp"
#include "bench/verdict/cluster_choice.hpp"

#include <algorithm>
#include <map>
#include <ranges>
#include <tuple>

namespace mergewise {
namespace {

// The jobs of one curve differ only in their ranks.
auto curve_of(const JobRecord& job) {
  return std::tuple(job.model, job.batch, job.times_from, job.accelerator, job.cluster, job.gbps,
                    job.latency_us);
}

JobSetting setting_of(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                      const JobRanking& ranking) {
  JobSetting setting{.baseline = ranking.baseline.value()};
  // With find_unused_parameters, DDP fills its buckets in another order than `tuned` does.
  const bool finds_unused = cases[setting.baseline].choice.options.is_word(kFindUnused, "true");
  const auto best = std::ranges::find_if(ranking.rows, [&](const RankedCase& row) {
    const CaseRecord& record = cases[row.index];
    return row.change && !verdict.rows[row.index].is_default && single_cap_mb(record) &&
           !record.choice.options.is_word("unit", "layer") && !exceeds_memory(record) &&
           (!finds_unused || record.choice.strategy == cases[setting.baseline].choice.strategy);
  });
  if (best == ranking.rows.end()) return setting;
  const CaseRow& row = verdict.rows[best->index];
  setting.best = best->index;
  setting.bucket_cap_mb = {single_cap_mb(cases[best->index]).value()};
  if (const auto tuned = row.tuned.find(kBucketCapMb); tuned != row.tuned.end()) {
    for (const OptionValue& size : tuned->second | std::views::drop(1)) {
      Options of_launch;
      of_launch.set(kBucketCapMb, size);
      setting.bucket_cap_mb.push_back(of_launch.number(kBucketCapMb));
    }
  }
  setting.change = best->change;
  setting.is_advised = best->change.value().ordering == Ordering::kFaster && row.distrust.empty() &&
                       verdict.rows[setting.baseline].distrust.empty();
  return setting;
}

}  // namespace

std::vector<JobSetting> job_settings(std::span<const CaseRecord> cases,
                                     const StrategyVerdict& verdict) {
  std::vector<const JobRanking*> trainings;
  std::map<decltype(curve_of(JobRecord())), int> most_ranks;
  for (const JobRanking& ranking : verdict.rankings) {
    if (ranking.compressor != "none" || !ranking.baseline) continue;
    const CaseRecord& record = cases[*ranking.baseline];
    if (record.job.ratio_fit || record.job.ranks == 1 || exceeds_memory(record)) continue;
    trainings.push_back(&ranking);
    int& most = most_ranks[curve_of(record.job)];
    most = std::max(most, record.job.ranks);
  }
  std::vector<JobSetting> settings;
  for (const JobRanking* ranking : trainings) {
    const JobRecord& job = cases[ranking->baseline.value()].job;
    if (job.ranks == most_ranks.at(curve_of(job)))
      settings.push_back(setting_of(cases, verdict, *ranking));
  }
  return settings;
}

}  // namespace mergewise
