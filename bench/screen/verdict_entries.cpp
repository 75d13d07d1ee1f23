// SPDX-License-Identifier: Apache-2.0
#include "bench/screen/verdict_entries.hpp"

#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/untimed.hpp"
#include "bench/screen/row_marks.hpp"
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

// Returns whether DDP's default has rivals in these jobs, and none of them is measurably faster.
bool keeps_baseline(const StrategyVerdict& verdict, const Headline& headline,
                    const std::vector<const JobRanking*>& jobs) {
  const auto has_baseline = [&](const JobRanking* job) {
    return verdict.shown_baseline(*job).has_value();
  };
  const auto has_gain = [&](const JobRanking* job) {
    return std::ranges::any_of(job->rows, [&](const RankedCase& row) {
      return is_measured_gain(verdict.shown_change(row));
    });
  };
  return headline.standing < Standing::kTooFewSamples && headline.machine_bound.empty() &&
         std::ranges::any_of(jobs, has_baseline) && std::ranges::none_of(jobs, has_gain);
}

std::string fast_network_sentence(const StepEvidence& evidence, const StrategyVerdict& verdict,
                                  const Headline& headline, DeviceKind device) {
  const auto leaves_nothing_to_gain = [&](const JobRanking* job) {
    if (!job->baseline) return true;
    const CaseRow& row = verdict.rows[*job->baseline];
    // A host that is too slow lengthens the compute, which then hides any network.
    if (!row.comm_ratio || !row.compute_alone_ns || row.flags.has(Flag::kHostBound)) return false;
    const double added_share = 1 - *row.compute_alone_ns / evidence.step(*job->baseline);
    const double limit =
        *row.comm_ratio < kNegligibleRatio ? kNoisyAddedShare : kNegligibleAddedShare;
    return *row.comm_ratio < 1 && added_share < limit;
  };
  const auto jobs = compared_jobs(evidence.cases(), verdict, headline.compressor);
  if (headline.compressor != "none" || !keeps_baseline(verdict, headline, jobs) ||
      !std::ranges::all_of(jobs, leaves_nothing_to_gain))
    return "";
  return fmt::format(
      "The network is too fast for merging to matter: `mergewise run papers_real{}` slows it "
      "until it does.",
      device == DeviceKind::kCuda ? " --device cuda" : "");
}

// Words the headline of one compressor in a result of one job.
class EntryWriter {
 public:
  EntryWriter(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
              const Headline& headline, FootnoteNumbers& numbers)
      : numbers_(numbers),
        cases_(cases),
        verdict_(verdict),
        headline_(headline),
        first_(headline.leaders.front()),
        ranking_(verdict.ranking_of(first_)),
        baseline_(verdict.shown_baseline(ranking_)) {}

  [[nodiscard]] std::vector<std::string> sentences() const {
    const bool is_unsure =
        is_any_distrusted(verdict_, CaseList{first_, baseline_.value_or(first_)});
    std::string open = open_jobs_text(cases_, verdict_, headline_);
    std::string lead = is_left_open(headline_) ? std::exchange(open, "") : leaders();
    // A label keeps its spelling, also where it begins the sentence.
    if (is_unsure) {
      lead.insert(0, "Unsure: ");
    } else if (!lead.starts_with(name(first_))) {
      lead[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(lead[0])));
    }
    return {lead, open.empty() ? "" : "But " + open, in_plain_ddp()};
  }

 private:
  [[nodiscard]] std::string name(std::size_t index) const {
    if (index == baseline_) return "DDP's default";
    const std::string marks = numbers_.mark(footnotes_of(cases_, verdict_, CaseList{index}));
    return verdict_.rows[index].label + (marks.empty() ? "" : " " + marks);
  }

  // The size that was tuned is what the reader would have to set.
  [[nodiscard]] std::string name_to_follow(std::size_t index) const {
    const std::string tuned = tuned_text(verdict_.rows[index]);
    return tuned.empty() ? name(index) : fmt::format("{} with {}", name(index), tuned);
  }

  [[nodiscard]] bool is_predicted() const { return verdict_.basis == VerdictBasis::kPredicted; }
  [[nodiscard]] const char* is_clearly_faster() const {
    return is_predicted() ? "is predicted to be 1 % faster" : "is measurably faster";
  }
  [[nodiscard]] const char* is_fastest() const {
    return is_predicted() ? "is predicted to be the fastest" : "is the fastest";
  }
  [[nodiscard]] bool keeps_default() const {
    return keeps_baseline(verdict_, headline_, {&ranking_});
  }

  [[nodiscard]] std::string leaders() const {
    std::vector<std::string> names;
    for (const std::size_t index : headline_.leaders) names.push_back(name(index));
    const std::string all = join_with_and(names, kMaxNamedLeaders);
    const std::string change = at_change(headline_.change);
    if (headline_.standing >= Standing::kAlone) {
      return first_ == baseline_ ? "DDP's default had no rival."
                                 : fmt::format("only {} was {}{}.", all,
                                               is_predicted() ? "predicted" : "measured", change);
    }
    if (headline_.standing == Standing::kTooFewSamples) {
      return fmt::format("the samples are too few to name a winner; {} has the lowest median{}.",
                         names.front(), change);
    }
    if (headline_.standing == Standing::kNoisy)
      return fmt::format("the noise hides the order of {}.", all);
    const bool wins = headline_.standing == Standing::kWinner;
    if (keeps_default() && !(wins && first_ == baseline_))
      return fmt::format("nothing {} than DDP's default.", is_clearly_faster());
    if (wins) return fmt::format("{} {}{}.", name_to_follow(first_), is_fastest(), change);
    return fmt::format("{} tie{}.", all, change.empty() ? "" : change.substr(1));
  }

  [[nodiscard]] std::string in_plain_ddp() const {
    const auto& ddp = headline_.for_ddp;
    if (!ddp || headline_.standing >= Standing::kTooFewSamples || keeps_default() ||
        !headline_.machine_bound.empty())
      return "";
    const auto& rows = ranking_.rows;
    if (ddp->index != baseline_) {
      // Of several that tie, the verdict may name one with a slightly longer step.
      const bool is_first =
          std::ranges::find(rows, PlanNeeds::kDdp, &RankedCase::needs)->index == ddp->index;
      return fmt::format("In plain DDP, {} {}{}.", name_to_follow(ddp->index),
                         is_first ? is_fastest() : "ties for first place", at_change(ddp->change));
    }
    return std::ranges::count(rows, PlanNeeds::kDdp, &RankedCase::needs) == 1
               ? "In plain DDP, its default had no rival."
               : fmt::format("In plain DDP, nothing {} than its default.", is_clearly_faster());
  }

  FootnoteNumbers& numbers_;
  std::span<const CaseRecord> cases_;
  const StrategyVerdict& verdict_;
  const Headline& headline_;
  std::size_t first_;
  const JobRanking& ranking_;
  std::optional<std::size_t> baseline_;
};

std::string baseline_name(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  for (const JobRanking& ranking : verdict.rankings) {
    if (!ranking.job_baseline) continue;
    const std::string& compressor = cases[*ranking.job_baseline].set.compressor;
    return compressor == "none" ? "DDP's default" : "DDP's default with " + compressor;
  }
  return "";
}

}  // namespace

std::string verdict_subject(const std::string& compressor) {
  return compressor == "none" ? "uncompressed" : compressor + " (lossy)";
}

ScreenVerdict measured_verdict(const StepEvidence& evidence, const StrategyVerdict& verdict,
                               DeviceKind device, FootnoteNumbers numbers) {
  const std::span<const CaseRecord> cases = evidence.cases();
  ScreenVerdict made{.answer = verdict.answer.sentences, .footnotes = std::move(numbers)};
  if (!verdict.has_several_jobs()) made.baseline = baseline_name(cases, verdict);
  for (const Headline& headline : verdict.headlines) {
    std::vector<std::string> sentences;
    if (!verdict.has_several_jobs())
      sentences = EntryWriter(cases, verdict, headline, made.footnotes).sentences();
    sentences.push_back(fast_network_sentence(evidence, verdict, headline, device));
    std::erase(sentences, "");
    if (verdict.has_several_jobs()) {
      made.answer.append_range(sentences);
    } else {
      made.entries.push_back(
          {.subject = verdict_subject(headline.compressor), .finding = join(sentences, " ")});
    }
  }
  const auto has_one_rank = [](const CaseRecord& record) {
    return sends_nothing(record.outcome.flags);
  };
  if (verdict.headlines.empty() && std::ranges::any_of(cases, has_one_rank))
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
