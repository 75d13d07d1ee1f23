// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/contest_text.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

using Kind = MatchOutcome::Kind;

std::string model_of(const JobRecord& job) { return job.model; }

// A flag can give a named network any rate, so its name never stands without one.
std::string network_of(const JobRecord& job) {
  if (job.cluster.empty() || job.gbps <= 0 || job.one_node) return job.cluster;
  return fmt::format("{} at {:.6g} Gbit/s", job.cluster, job.gbps);
}

}  // namespace

std::vector<MatchOutcome> ContestText::of(Kind kind) const {
  std::vector<MatchOutcome> some = outcomes_;
  std::erase_if(some, [&](const MatchOutcome& outcome) { return outcome.kind != kind; });
  return some;
}

bool ContestText::is_decided() const {
  return has(Kind::kGain) || has(Kind::kLoss) || has(Kind::kNone);
}

double ContestText::most(Kind kind) const {
  double most = 0;
  for (const MatchOutcome& outcome : of(kind)) most = std::max(most, outcome.most);
  return most;
}

std::string ContestText::gains() const {
  const std::string least =
      fixed(100 * std::ranges::min(of(Kind::kGain), {}, &MatchOutcome::least).least, 0);
  const std::string greatest = fixed(100 * most(Kind::kGain), 0);
  return (least == greatest ? least : least + " to " + greatest) + " %";
}

// Returns "" unless they are one job, or all jobs of one or two models or networks.
std::string ContestText::names_of(const std::vector<MatchOutcome>& some) const {
  constexpr std::size_t kMostNames = 2;
  if (some.size() == outcomes_.size() && some.size() > 1) return "";
  for (const auto name_of_job : {model_of, network_of}) {
    std::vector<std::string> names;
    for (const MatchOutcome& outcome : some)
      add_if_new(names, name_of_job(cases_[outcome.rival].job));
    const auto with_these_names =
        std::ranges::count_if(outcomes_, [&](const MatchOutcome& outcome) {
          return std::ranges::contains(names, name_of_job(cases_[outcome.rival].job));
        });
    const bool tells_them_apart = with_these_names == std::ssize(some) && outcomes_.size() > 1 &&
                                  !std::ranges::contains(names, "");
    if (tells_them_apart && names.size() <= kMostNames) return join_with_and(names);
  }
  return some.size() == 1 ? job_name(cases_, *verdict_, some.front().rival) : "";
}

std::string ContestText::where(Kind kind) const {
  const std::vector<MatchOutcome> some = of(kind);
  if (const std::string names = names_of(some); !names.empty()) return "on " + names;
  if (some.size() < outcomes_.size())
    return fmt::format("in {} of {} jobs", some.size(), outcomes_.size());
  return some.size() == 2 ? "in both jobs" : fmt::format("in all {} jobs", some.size());
}

std::string ContestText::where_gains() const {
  const std::vector<MatchOutcome> some = of(Kind::kGain);
  const bool is_even = most(Kind::kGain) < 2 * std::ranges::min(some, {}, &MatchOutcome::most).most;
  const bool is_everywhere = is_even && some.size() == outcomes_.size();
  if (is_everywhere || !names_of(some).empty()) return where(Kind::kGain);
  return fmt::format(
      "{} (most on {})", where(Kind::kGain),
      job_name(cases_, *verdict_, std::ranges::max(some, {}, &MatchOutcome::most).rival));
}

std::string ContestText::room() const {
  const double percent = std::ceil((100 * most(Kind::kNone)) - 1e-6);
  return percent > 0 ? fmt::format("at most {:.0f} %", percent) : "nothing";
}

std::string ContestText::where_no_gain() const {
  std::vector<MatchOutcome> some = of(Kind::kNone);
  some.append_range(of(Kind::kLoss));
  if (some.empty()) return "";
  if (some.size() == 1) return "on " + names_of(some);
  if (some.size() == outcomes_.size())
    return some.size() == 2 ? "in either job" : fmt::format("in any of the {} jobs", some.size());
  if (some.size() + of(Kind::kGain).size() == outcomes_.size())
    return fmt::format("in the other {} jobs", some.size());
  return fmt::format("in {} of {} jobs", some.size(), outcomes_.size());
}

std::string ContestText::undecided() const {
  std::vector<std::string> reasons;
  if (has(Kind::kMachineBound))
    reasons.push_back("this machine was too slow to tell " + where(Kind::kMachineBound));
  if (has(Kind::kTooFewSamples))
    reasons.push_back("the samples are too few to tell " + where(Kind::kTooFewSamples));
  return join(reasons, ", and ");
}

}  // namespace mergewise
