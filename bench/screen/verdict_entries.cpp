// SPDX-License-Identifier: Apache-2.0
#include "bench/screen/verdict_entries.hpp"

#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/untimed.hpp"
#include "bench/screen/row_marks.hpp"
#include "bench/verdict/change_range.hpp"
#include "bench/verdict/headline_text.hpp"
#include "bench/verdict/job_rankings.hpp"
#include "bench/verdict/sweep_table.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <functional>
#include <utility>

namespace mergewise {
namespace {

constexpr std::size_t kMaxNamedLeaders = 4;
// If communication adds less than this share to the step, even perfect buckets gain little. The
// limit is wider at a negligible ratio, where that share is mostly noise.
constexpr double kNoisyAddedShare = 0.1;
constexpr double kNegligibleRatio = 0.1;
constexpr double kNegligibleAddedShare = 0.03;

bool is_measured_gain(const std::optional<StepChange>& change) {
  return change && change->ordering == Ordering::kFaster;
}

std::string at_change(const std::optional<StepChange>& change) {
  return change ? ", at " + change_text(change->value) : "";
}

class EntryWriter {
 public:
  EntryWriter(const StepEvidence& evidence, const StrategyVerdict& verdict,
              const Headline& headline, DeviceKind device, FootnoteNumbers& numbers)
      : device_(device),
        numbers_(numbers),
        evidence_(evidence),
        cases_(evidence.cases()),
        verdict_(verdict),
        headline_(headline),
        first_(headline.leaders.front()),
        scores_(headline.rule == Headline::Rule::kScore
                    ? verdict.overall_scores(headline.compressor)
                    : nullptr),
        rankings_(compared_jobs(cases_, verdict, headline.compressor)) {
    for (const JobRanking* ranking : rankings_) {
      if (const auto base = verdict.shown_baseline(*ranking)) baselines_.push_back(*base);
    }
  }

  [[nodiscard]] std::string text() const {
    const bool is_unsure =
        is_any_distrusted(verdict_, cases_of(first_)) || is_any_distrusted(verdict_, baselines_);
    std::string open = open_jobs_text(cases_, verdict_, headline_);
    std::string lead = is_left_open(headline_) ? std::exchange(open, "") : leaders();
    // A label keeps its spelling, also where it begins the sentence.
    if (is_unsure) {
      lead.insert(0, "Unsure: ");
    } else if (!lead.starts_with(name(first_))) {
      lead[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(lead[0])));
    }
    std::vector<std::string> sentences{lead, open.empty() ? "" : "But " + open, in_plain_ddp(),
                                       fast_network(), compressor_effect()};
    std::erase(sentences, "");
    return join(sentences, " ");
  }

 private:
  [[nodiscard]] bool is_baseline(std::size_t index) const {
    return std::ranges::contains(baselines_, index);
  }

  // Returns the cases that a strategy's figure comes from.
  [[nodiscard]] CaseList cases_of(std::size_t index) const {
    if (scores_ == nullptr) return {index};
    return std::ranges::find(scores_->rows, verdict_.rows[index].label, &ScoredStrategy::label)
        ->cases;
  }

  [[nodiscard]] std::string name(std::size_t index) const {
    if (is_baseline(index)) return "DDP's default";
    const std::string marks = numbers_.mark(footnotes_of(cases_, verdict_, cases_of(index)));
    return verdict_.rows[index].label + (marks.empty() ? "" : " " + marks);
  }

  // The size that was tuned for a single job is what the reader would have to set.
  [[nodiscard]] std::string name_to_follow(std::size_t index) const {
    const std::string tuned = scores_ == nullptr ? tuned_text(verdict_.rows[index]) : "";
    const bool has_one_size = !tuned.empty() && headline_.rule == Headline::Rule::kJob;
    return has_one_size ? fmt::format("{} with {}", name(index), tuned) : name(index);
  }

  // Ends a sentence on a strategy in several jobs. `subject` names the strategy if that sentence
  // has others.
  [[nodiscard]] std::string with_range(std::size_t index, const std::string& subject = "") const {
    const auto range = change_range(cases_, verdict_, index);
    const bool repeats_the_score = range && range->least == range->greatest && !range->worst_loss;
    if (!range || repeats_the_score) return ".";
    const std::string own = subject.empty() ? "" : subject + ": ";
    const std::string text = fmt::format(" ({}{} in the single jobs).", own, range_text(*range));
    if (!range->worst_loss) return text;
    return text + fmt::format(" {} is slower on {}.", subject.empty() ? "It" : subject,
                              job_name(cases_, verdict_, *range->worst_loss));
  }

  [[nodiscard]] bool is_predicted() const { return verdict_.basis == VerdictBasis::kPredicted; }
  [[nodiscard]] const char* is_clearly_faster() const {
    return is_predicted() ? "is predicted to be 1 % faster" : "is measurably faster";
  }
  [[nodiscard]] const char* is_fastest() const {
    return is_predicted() ? "is predicted to be the fastest" : "is the fastest";
  }

  [[nodiscard]] std::string scope() const {
    if (headline_.rule == Headline::Rule::kJobsLed)
      return fmt::format(" in {} of {} jobs", headline_.jobs_led, headline_.jobs);
    const bool is_one_of_several =
        headline_.rule == Headline::Rule::kJob && verdict_.has_several_jobs();
    return is_one_of_several ? " on " + job_name(cases_, verdict_, first_) : "";
  }

  // Returns whether the baseline has rivals, and none of them is measurably faster.
  [[nodiscard]] bool keeps_baseline() const {
    if (baselines_.empty() || headline_.standing >= Standing::kTooFewSamples ||
        !headline_.machine_bound.empty())
      return false;
    if (scores_ != nullptr)
      return std::ranges::none_of(scores_->rows, is_measured_gain, &ScoredStrategy::change);
    return std::ranges::none_of(rankings_, [&](const JobRanking* ranking) {
      return std::ranges::any_of(ranking->rows, [&](const RankedCase& row) {
        return is_measured_gain(verdict_.shown_change(row));
      });
    });
  }

  [[nodiscard]] std::string leaders() const {
    std::vector<std::string> names;
    for (const std::size_t index : headline_.leaders) names.push_back(name(index));
    const std::string all = join_with_and(names, kMaxNamedLeaders);
    const std::string change = at_change(headline_.change);
    if (headline_.standing >= Standing::kAlone) {
      return is_baseline(first_) ? "DDP's default had no rival."
                                 : fmt::format("only {} was {}{}.", all,
                                               is_predicted() ? "predicted" : "measured", change);
    }
    if (headline_.standing == Standing::kTooFewSamples) {
      const bool is_of_one_job = verdict_.has_several_jobs() && scores_ == nullptr;
      return fmt::format("the samples are too few to name a winner; {} has the lowest median{}{}.",
                         names.front(),
                         is_of_one_job ? " on " + job_name(cases_, verdict_, first_) : "", change);
    }
    if (headline_.standing == Standing::kNoisy)
      return fmt::format("the noise hides the order of {}{}.", all, scope());
    const bool wins = headline_.standing == Standing::kWinner;
    if (keeps_baseline() && !(wins && is_baseline(first_)))
      return fmt::format("nothing {} than DDP's default{}.", is_clearly_faster(),
                         headline_.rule == Headline::Rule::kJob ? scope() : "");
    if (wins && headline_.rule == Headline::Rule::kJobsLed)
      return fmt::format("{} {}, or ties for that,{}{}", all, is_fastest(), scope(),
                         with_range(first_));
    if (wins) {
      return fmt::format("{} {}{}{}{}", name_to_follow(first_), is_fastest(), scope(), change,
                         with_range(first_));
    }
    return fmt::format("{} tie{}{}{}", all, scope(), change.empty() ? "" : change.substr(1),
                       with_range(first_, verdict_.rows[first_].label));
  }

  // Of several that tie, the verdict may name one with a slightly longer step.
  [[nodiscard]] bool is_first_in_ddp(std::size_t index) const {
    const auto is_first_of = [&](const auto& rows) {
      const auto first = std::ranges::find(rows, PlanNeeds::kDdp, &RankedStrategy::needs);
      return first != rows.end() && first->label == verdict_.rows[index].label;
    };
    return scores_ != nullptr ? is_first_of(scores_->rows)
                              : is_first_of(verdict_.ranking_of(index).rows);
  }

  [[nodiscard]] std::string in_plain_ddp() const {
    const auto& ddp = headline_.for_ddp;
    if (!ddp || headline_.standing >= Standing::kTooFewSamples || keeps_baseline() ||
        !headline_.machine_bound.empty())
      return "";
    if (!is_baseline(ddp->index)) {
      return fmt::format("In plain DDP, {} {}{}{}", name_to_follow(ddp->index),
                         is_first_in_ddp(ddp->index) ? is_fastest() : "ties for first place",
                         at_change(ddp->change), with_range(ddp->index));
    }
    const auto& rows = verdict_.ranking_of(ddp->index).rows;
    return std::ranges::count(rows, PlanNeeds::kDdp, &RankedCase::needs) == 1
               ? "In plain DDP, its default had no rival."
               : fmt::format("In plain DDP, nothing {} than its default.", is_clearly_faster());
  }

  [[nodiscard]] std::string fast_network() const {
    const auto leaves_nothing_to_gain = [&](std::size_t baseline) {
      const std::optional<double> ratio = verdict_.rows[baseline].comm_ratio;
      const std::optional<Nanoseconds> compute = verdict_.rows[baseline].compute_alone_ns;
      // A host that is too slow lengthens the compute, which then hides any network.
      if (!ratio || !compute || verdict_.rows[baseline].flags.has(Flag::kHostBound)) return false;
      const double added_share = 1 - *compute / evidence_.step(baseline);
      const double limit = *ratio < kNegligibleRatio ? kNoisyAddedShare : kNegligibleAddedShare;
      return *ratio < 1 && added_share < limit;
    };
    if (headline_.compressor != "none" || !keeps_baseline() ||
        !std::ranges::all_of(baselines_, leaves_nothing_to_gain))
      return "";
    return fmt::format(
        "The network is too fast for merging to matter: `mergewise run papers_real{}` slows it "
        "until it does.",
        device_ == DeviceKind::kCuda ? " --device cuda" : "");
  }

  // With several jobs, every percentage is against DDP's default with the same compressor. One
  // against the uncompressed step would be confused with them, so this gives a factor.
  [[nodiscard]] std::string compressor_effect() const {
    std::vector<double> factors;
    for (const JobRanking* ranking : rankings_) {
      const auto& dense = ranking->job_baseline;
      if (!verdict_.has_several_jobs() || !ranking->baseline || !dense ||
          cases_[*dense].set.compressor != "none")
        continue;
      if (const auto& change = ranking->row_of(*ranking->baseline)->job_change)
        factors.push_back(1 + change->value);
    }
    if (factors.empty()) return "";
    const std::string least = fixed(std::ranges::min(factors), 2);
    const std::string most = fixed(std::ranges::max(factors), 2);
    return fmt::format("DDP's default takes {} times as long as without compression.",
                       least == most ? least : least + " to " + most);
  }

  DeviceKind device_;
  FootnoteNumbers& numbers_;
  const StepEvidence& evidence_;
  std::span<const CaseRecord> cases_;
  const StrategyVerdict& verdict_;
  const Headline& headline_;
  std::size_t first_;
  const Scores* scores_;
  std::vector<const JobRanking*> rankings_;
  CaseList baselines_;
};

std::string baseline_name(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  std::set<std::string> compressors;
  for (const JobRanking& ranking : verdict.rankings) {
    if (const auto baseline = verdict.shown_baseline(ranking))
      compressors.insert(cases[*baseline].set.compressor);
  }
  if (compressors.empty()) return "";
  if (compressors.size() > 1) return "DDP's default with the same compressor";
  const std::string& only = *compressors.begin();
  return only == "none" ? "DDP's default" : "DDP's default with " + only;
}

}  // namespace

std::string verdict_subject(const std::string& compressor) {
  return compressor == "none" ? "uncompressed" : compressor + " (lossy)";
}

ScreenVerdict measured_verdict(const StepEvidence& evidence, const StrategyVerdict& verdict,
                               DeviceKind device, FootnoteNumbers numbers) {
  const std::span<const CaseRecord> cases = evidence.cases();
  ScreenVerdict made{.baseline = baseline_name(cases, verdict), .footnotes = std::move(numbers)};
  for (const Headline& headline : verdict.headlines) {
    made.entries.push_back(
        {.subject = verdict_subject(headline.compressor),
         .finding = EntryWriter(evidence, verdict, headline, device, made.footnotes).text()});
  }
  const auto has_one_rank = [](const CaseRecord& record) {
    return sends_nothing(record.outcome.flags);
  };
  if (made.entries.empty() && std::ranges::any_of(cases, has_one_rank))
    made.entries.push_back({.subject = "none", .finding = one_rank_text(device) + "."});
  // The settings are compared by the samples of one launch.
  if (verdict.launches > 1) return made;
  for (const CaseList& sweep : nccl_sweeps(cases, verdict)) {
    if (cases[sweep[0]].job.running_ranks == 1) continue;
    made.entries.push_back(
        {.subject = "NCCL for " + case_name(cases[sweep[0]], verdict.rows[sweep[0]]),
         .finding = best_setting_text(cases, sweep)});
  }
  return made;
}

}  // namespace mergewise
