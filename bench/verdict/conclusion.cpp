// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/conclusion.hpp"

#include "bench/analysis/advice/bucket_caps.hpp"
#include "bench/analysis/advice/result_advice.hpp"
#include "bench/verdict/sweep_table.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/trust.hpp"
#include "bench/result/untimed.hpp"

#include <algorithm>
#include <cmath>
#include <map>
#include <tuple>

namespace mergewise {
namespace {

using RunCases = std::span<const CaseRecord>;
using CaseNumbers = std::vector<std::size_t>;

// Returns the job's cases that ran the plan of this one.
CaseNumbers twins_of(RunCases cases, const JobConclusion& job, std::size_t one) {
  CaseNumbers twins = job.cases;
  std::erase_if(twins, [&](std::size_t i) { return !ran_same_plan(cases[i], cases[one]); });
  return twins;
}

// The verdict rests on all cases of the two plans, and the figures on the two that are named.
StepGain gain_between(RunCases cases, const JobConclusion& job, std::size_t of,
                      const JobConclusion& base_job, std::size_t over) {
  const Nanoseconds base = cases[over].summary.value().median;
  const Nanoseconds saved = base - cases[of].summary.value().median;
  StepGain gain{
      of, over,
      compare_pair(cases, twins_of(cases, job, of), twins_of(cases, base_job, over)).ordering,
      saved, base > 0 ? saved / base : 0};
  const auto& before = cases[over].breakdown;
  const auto& after = cases[of].breakdown;
  if (!before || !after) return gain;
  const Nanoseconds communication = before->busy_ns - after->busy_ns;
  // The recorded steps differ from the medians. That noise goes to the part that varies most, which
  // is the compute unless it is simulated and compresses nothing.
  const Nanoseconds noise = saved - (before->iteration_ns - after->iteration_ns);
  const bool steady_compute = !cases[of].tax_ns && cases[of].compressor == "none";
  const Nanoseconds overlap = after->hidden_ns - before->hidden_ns + (steady_compute ? noise : 0);
  gain.parts = GainParts{communication, overlap, saved - communication - overlap, std::abs(noise)};
  return gain;
}

// Of several settings of DDP, the default is the baseline.
std::optional<std::size_t> ddp_case(RunCases cases, const JobConclusion& job) {
  std::optional<std::size_t> first;
  for (const std::size_t i : job.cases) {
    if (cases[i].strategy != kDdpBaseline) continue;
    if (is_default_ddp(cases[i])) return i;
    if (!first) first = i;
  }
  return first;
}

void rank_job(RunCases cases, JobConclusion& job) {
  const auto typical = [&](std::size_t i) { return typical_case(cases, twins_of(cases, job, i)); };
  const std::size_t best = typical(std::ranges::min(
      job.cases, {}, [&](std::size_t i) { return cases[typical(i)].summary.value().median; }));
  job.leaders = {best};
  job.standing = job.cases.size() == 1 ? Standing::kAlone : Standing::kWinner;
  for (const std::size_t i : job.cases) {
    const Ordering ordering = ran_same_plan(cases[i], cases[best])
                                  ? Ordering::kNoDifference
                                  : gain_between(cases, job, i, job, best).ordering;
    if (i == best || ordering == Ordering::kSlower) continue;
    job.leaders.push_back(i);
    Standing standing = ordering == Ordering::kInconclusive ? Standing::kNoisy : Standing::kTie;
    if (ordering == Ordering::kTooFewSamples) standing = Standing::kTooFewSamples;
    job.standing = std::max(job.standing, standing);
  }
  const auto unmeasured = [&](const CaseRecord& other) {
    return other.status == CaseStatus::kPartial && !other.summary && same_set(other, cases[best]);
  };
  if (std::ranges::any_of(cases, unmeasured)) job.standing = Standing::kTooFewSamples;
  if (const auto ddp = ddp_case(cases, job))
    job.over_ddp = gain_between(cases, job, best, job, *ddp);
}

void find_winners(RunCases cases, const std::vector<std::string>& labels,
                  CompressorConclusion& found) {
  std::map<std::string, std::size_t> led;
  for (const JobConclusion& job : found.jobs) {
    found.standing = std::min(found.standing, job.standing);
    if (job.standing >= Standing::kTooFewSamples) continue;
    for (const std::size_t i : job.leaders)
      found.jobs_led = std::max(found.jobs_led, ++led[labels[i]]);
  }
  if (found.jobs_led == 0) return;
  bool noisy = false;
  for (const JobConclusion& job : found.jobs) {
    if (job.standing >= Standing::kTooFewSamples) continue;
    noisy = noisy || job.standing == Standing::kNoisy;
    for (const std::size_t i : job.leaders) {
      if (led[labels[i]] < found.jobs_led) continue;
      if (std::ranges::none_of(found.winners,
                               [&](std::size_t j) { return labels[j] == labels[i]; }))
        found.winners.push_back(i);
      if (!job.over_ddp) continue;
      const StepGain gain = gain_between(cases, job, i, job, job.over_ddp->over);
      // The advice on a single job follows, and must have the same name and figure.
      const auto interest = [&](const StepGain& one) {
        const bool named =
            found.jobs.size() == 1 && one.of == named_case(cases, twins_of(cases, job, one.of));
        return std::tuple(named, named && cases[one.of].strategy == kRobustStrategy,
                          one.saved_share);
      };
      if (gain.ordering == Ordering::kFaster &&
          (!found.largest_gain || interest(gain) > interest(*found.largest_gain)))
        found.largest_gain = gain;
    }
  }
  found.standing = noisy ? Standing::kNoisy : Standing::kTie;
  if (found.winners.size() == 1) found.standing = Standing::kWinner;
}

void compare_with_dense(RunCases cases, JobConclusion& job, const CompressorConclusion& dense) {
  for (const JobConclusion& base : dense.jobs) {
    if (!same_job(cases[base.cases[0]], cases[job.cases[0]])) continue;
    job.from_compression =
        job.over_ddp && base.over_ddp
            ? gain_between(cases, job, job.over_ddp->over, base, base.over_ddp->over)
            : gain_between(cases, job, job.leaders[0], base, base.leaders[0]);
  }
}

}  // namespace

bool same_job(const CaseRecord& a, const CaseRecord& b) {
  return a.workload_key() == b.workload_key() && a.ranks == b.ranks;
}

bool same_set(const CaseRecord& a, const CaseRecord& b) {
  return same_job(a, b) && a.compressor == b.compressor;
}

std::vector<std::string> strategy_labels(RunCases cases) {
  std::vector<std::string> labels;
  while (labels.size() < cases.size()) {
    const RunCases rest = cases.subspan(labels.size());
    const auto end = std::ranges::find_if(
        rest, [&](const CaseRecord& other) { return !same_set(other, rest[0]); });
    for (const std::string& label : labels_of({rest.begin(), end}))
      labels.push_back(is_default_ddp(cases[labels.size()]) &&
                               !cases[labels.size()].options.is_word("unit", "layer")
                           ? kDdpBaseline
                           : label);
  }
  return labels;
}

std::vector<CompressorConclusion> conclude_run(RunCases cases) {
  std::vector<CompressorConclusion> all;
  for (std::size_t i = 0; i < cases.size(); ++i) {
    if (!is_timed(cases[i]) || sends_nothing(cases[i].flags) || is_swept(cases[i])) continue;
    auto own = std::ranges::find(all, cases[i].compressor, &CompressorConclusion::compressor);
    if (own == all.end()) own = all.insert(own, CompressorConclusion{cases[i].compressor});
    if (own->jobs.empty() || !same_job(cases[own->jobs.back().cases[0]], cases[i]))
      own->jobs.emplace_back();
    own->jobs.back().cases.push_back(i);
  }
  const std::vector<std::string> labels = strategy_labels(cases);
  for (CompressorConclusion& one : all) {
    for (JobConclusion& job : one.jobs) rank_job(cases, job);
    find_winners(cases, labels, one);
  }
  const auto dense = std::ranges::find(all, "none", &CompressorConclusion::compressor);
  for (CompressorConclusion& one : all) {
    if (dense == all.end() || &one == &*dense) continue;
    for (JobConclusion& job : one.jobs) compare_with_dense(cases, job, *dense);
  }
  return all;
}

}  // namespace mergewise
