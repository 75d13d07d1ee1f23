// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/headline_text.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/verdict/change_range.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>

namespace mergewise {
namespace {

constexpr std::size_t kMaxEnumerated = 5;

std::string cause_phrase(const GainCause& cause) {
  const bool saves = cause.saved_ns > 0;
  const Nanoseconds size = std::abs(cause.saved_ns);
  const std::string time = step_in_ms(size, size) + " ms ";
  if (cause.kind == GainCause::Kind::kOverlap) return time + (saves ? "more" : "less") + " overlap";
  return time + (saves ? "less " : "more ") +
         (cause.kind == GainCause::Kind::kCommunication ? "communication" : "cost to compute");
}

// Returns where a gain comes from, or "" if no cause saves time.
std::string causes_sentence(const std::vector<GainCause>& causes) {
  std::vector<std::string> gains;
  std::vector<std::string> losses;
  for (const GainCause& cause : causes)
    (cause.saved_ns > 0 ? gains : losses).push_back(cause_phrase(cause));
  if (gains.empty()) return "";
  return fmt::format("The gain comes from {}{}.", join_with_and(gains),
                     losses.empty() ? "" : ", despite " + join_with_and(losses));
}

class HeadlineWriter {
 public:
  HeadlineWriter(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                 const Headline& headline)
      : cases_(cases), verdict_(verdict), headline_(headline), first_(headline.leaders.front()) {}

  [[nodiscard]] std::string text() const {
    if (headline_.standing == Standing::kAlone) return "";
    const std::string start = compressor_phrase(headline_.compressor) + ", ";
    if (headline_.standing == Standing::kTooFewSamples) return start + undecided();
    const std::string open = open_jobs_text(cases_, verdict_, headline_);
    if (is_left_open(headline_)) return start + open;
    return start + leaders() + range() + (open.empty() ? "" : " But " + open) + weights() +
           runners_up() + doubt();
  }

 private:
  [[nodiscard]] const RankedCase& row(std::size_t index) const {
    return *verdict_.ranking_of(index).row_of(index);
  }

  [[nodiscard]] std::string name(std::size_t index) const {
    const CaseRow& own = verdict_.rows[index];
    return own.is_default ? "DDP's default" : "`" + own.label + "`";
  }

  [[nodiscard]] std::string scope() const {
    if (headline_.rule == Headline::Rule::kJob)
      return verdict_.has_several_jobs() ? " on " + job_name(cases_, verdict_, first_) : "";
    if (headline_.rule == Headline::Rule::kScore)
      return " over " + counted(static_cast<std::int64_t>(headline_.jobs), "job");
    return fmt::format(" in {} of {} jobs", headline_.jobs_led, headline_.jobs);
  }

  // A strategy also leads the jobs in which it only ties.
  [[nodiscard]] std::string lead() const {
    if (headline_.rule != Headline::Rule::kJobsLed) return "is the fastest" + scope();
    const std::size_t wins = headline_.jobs_won;
    const std::size_t ties = headline_.jobs_led - wins;
    if (wins == 0) return "shares first place" + scope();
    return fmt::format("is the fastest in {} of {} jobs", wins, headline_.jobs) +
           (ties > 0 ? fmt::format(", and shares first place in {}", ties) : "");
  }

  [[nodiscard]] std::string against_baseline(const StepChange& change) const {
    const bool across = !verdict_.has_several_jobs() && row(first_).job_change;
    const auto& baseline = verdict_.ranking_of(first_).job_baseline;
    std::string text = change_text(change.value) + " against DDP's default";
    if (across && baseline) {
      const std::string& compressor = cases_[*baseline].set.compressor;
      text += compressor == "none" ? " without compression" : " with " + compressor;
    }
    if (!change.interval) return text;
    return text + fmt::format(" ({} to {} %)", fixed(100 * change.interval->low, 1),
                              fixed(100 * change.interval->high, 1));
  }

  [[nodiscard]] std::string undecided() const {
    const auto& change = headline_.change;
    const auto stopped_short = [&](std::string_view reason) {
      return std::ranges::any_of(cases_, [&](const CaseRecord& record) {
        return record.timed.stopped == reason && record.timed.summary &&
               record.timed.summary->count < kMinSamplesForInterval;
      });
    };
    const char* remedy = "let the run finish";
    if (stopped_short("budget")) remedy = "raise --budget";
    if (stopped_short("max") || stopped_short("target")) remedy = "raise --samples";
    return fmt::format(
        "the winner is undecided: {} has the lowest median{}{}, but every case needs at least {} "
        "samples, so {}.",
        name(first_),
        headline_.rule == Headline::Rule::kJobsLed ? " on " + job_name(cases_, verdict_, first_)
                                                   : scope(),
        change ? ", at " + against_baseline(*change) : "", kMinSamplesForInterval, remedy);
  }

  [[nodiscard]] std::string leaders() const {
    std::vector<std::string> names;
    for (const std::size_t index : headline_.leaders) names.push_back(name(index));
    const std::string all = join_with_and(names, kMaxEnumerated);
    // The change of DDP's default against itself without compression has its own sentence.
    const bool is_baseline = verdict_.ranking_of(first_).baseline == first_;
    const auto change = is_baseline ? std::nullopt : headline_.change;
    std::string causes;
    if (headline_.rule == Headline::Rule::kJob && !row(first_).job_change)
      causes = causes_sentence(row(first_).causes);
    if (!causes.empty()) causes.insert(0, " ");
    if (headline_.standing == Standing::kWinner) {
      return fmt::format("{} {}{}.{}", all, lead(), change ? ": " + against_baseline(*change) : "",
                         causes);
    }
    const std::string tie =
        headline_.standing == Standing::kNoisy
            ? fmt::format("the times are too noisy to decide between {}{}, so measure more {}.",
                          all, scope(),
                          verdict_.launches > 1 ? "launches" : "iterations on an idle machine")
            : fmt::format("there is a tie between {}{}.", all, scope());
    if (!change) return tie;
    return fmt::format("{} {} is at {}.{}", tie, names.front(), against_baseline(*change), causes);
  }

  [[nodiscard]] std::string range() const {
    const std::optional<ChangeRange>& own = headline_.range;
    if (!own) return "";
    const std::string loss =
        own->worst_loss ? ", and it loses on " + job_name(cases_, verdict_, *own->worst_loss) : "";
    return fmt::format(" In the single jobs it is at {}{}.", range_text(*own), loss);
  }

  [[nodiscard]] std::string with_change(const RunnerUp& other) const {
    return name(other.index) + (other.change ? ", at " + change_text(other.change->value) : "");
  }

  [[nodiscard]] bool defers(std::size_t index) const {
    return runs_with_defer_updates(cases_[index], verdict_.rows[index]);
  }

  [[nodiscard]] std::string weights() const {
    const auto is_half = [&](const RankedCase& own) {
      return verdict_.rows[own.index].half_weights;
    };
    if (headline_.compressor != "none" ||
        std::ranges::none_of(verdict_.ranking_of(first_).rows, is_half))
      return "";
    if (!is_half(row(first_)))
      return fmt::format(" {} sends only fp32, while 16-bit weights need mixed precision.",
                         name(first_));
    std::string text = " Its 16-bit weights need mixed precision.";
    if (const auto& full = headline_.for_fp32)
      text += fmt::format(" The fastest that sends only fp32 is {}.", with_change(*full));
    return text;
  }

  [[nodiscard]] std::string runners_up() const {
    const auto& clips = headline_.for_clipping;
    const auto& ddp = headline_.for_ddp;
    if (!clips && !ddp) return "";
    std::string text = defers(first_)
                           ? fmt::format(" DDP follows {} only with `defer_updates`.", name(first_))
                           : fmt::format(" DDP cannot follow {}{}.", name(first_),
                                         clips ? ", which also rules out clipping" : "");
    if (clips && (!ddp || ddp->index != clips->index))
      text += fmt::format(" The fastest that can clip is {}.", with_change(*clips));
    if (!ddp) return text;
    const JobRanking& ranking = verdict_.ranking_of(ddp->index);
    if (ranking.baseline != ddp->index)
      return text + fmt::format(" The fastest that DDP can follow is {}.", with_change(*ddp));
    if (std::ranges::count(ranking.rows, PlanNeeds::kDdp, &RankedCase::needs) == 1)
      return text + " No other buckets for DDP were compared with its default.";
    return text + " None of the compared buckets measurably beats DDP's default.";
  }

  // Returns a short caveat if the times are distrusted. The full warning is printed separately, but
  // a headline may be quoted without it.
  [[nodiscard]] std::string doubt() const {
    if (headline_.rule != Headline::Rule::kJob) return "";
    const auto& baseline = verdict_.ranking_of(first_).baseline;
    const auto is_unsure = [&](std::size_t index) {
      return !verdict_.rows[index].distrust.empty();
    };
    return is_unsure(first_) || (baseline && is_unsure(*baseline)) ? " These times are unsure."
                                                                   : "";
  }

  std::span<const CaseRecord> cases_;
  const StrategyVerdict& verdict_;
  const Headline& headline_;
  std::size_t first_;
};

// Returns "" if the compressor's effect on DDP's default is not known.
std::string compression_sentence(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                                 const std::string& compressor) {
  struct Effect {
    const RankedCase* compressed;
    const RankedCase* dense;
    StepChange change;
  };
  std::vector<Effect> effects;
  for (const JobRanking& ranking : verdict.rankings) {
    const auto& dense = ranking.job_baseline;
    if (ranking.compressor != compressor || !ranking.baseline || !dense ||
        cases[*dense].set.compressor != "none")
      continue;
    const RankedCase* row = ranking.row_of(*ranking.baseline);
    if (row->job_change)
      effects.push_back({row, verdict.ranking_of(*dense).row_of(*dense), *row->job_change});
  }
  if (effects.empty()) return "";
  std::ranges::stable_sort(effects, {}, [](const Effect& effect) { return effect.change.value; });
  std::vector<std::string> phrases;
  for (const Effect& effect : effects) {
    const Nanoseconds before = effect.dense->step_ns;
    std::string phrase = fmt::format("from {} to {} ms", step_in_ms(before, before),
                                     step_in_ms(effect.compressed->step_ns, before));
    std::vector<std::string> remarks;
    // With several jobs, all other percentages are against DDP's default with the same compressor.
    // One against the uncompressed step would be confused with them.
    if (verdict.has_several_jobs()) {
      phrase += " on " + job_name(cases, verdict, effect.compressed->index);
    } else {
      remarks.push_back(change_text(effect.change.value));
    }
    const Ordering ordering = effect.change.ordering;
    if (ordering == Ordering::kNoDifference) {
      remarks.emplace_back("not measurable");
    } else if (ordering != Ordering::kFaster && ordering != Ordering::kSlower) {
      remarks.emplace_back("undecided");
    }
    phrases.push_back(phrase + (remarks.empty() ? "" : " (" + join(remarks) + ")"));
  }
  return fmt::format("{} itself, which is lossy, takes the step of DDP's default {}.", compressor,
                     join_with_and(phrases, kMaxEnumerated));
}

}  // namespace

std::string step_in_ms(Nanoseconds time, Nanoseconds scale) {
  return fixed(time / 1e6, ms_digits(scale));
}

std::string compressor_phrase(const std::string& compressor) {
  return compressor == "none" ? "Without compression" : "With " + compressor;
}

std::string open_jobs_text(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                           const Headline& headline) {
  if (headline.machine_bound.empty()) return "";
  std::vector<std::string> labels;
  std::set<std::size_t> jobs;
  for (const std::size_t index : headline.machine_bound) {
    add_if_new(labels, verdict.rows[index].label);
    jobs.insert(verdict.ranking_of(index).job);
  }
  std::string where = " in " + counted(std::ssize(jobs), "job");
  if (jobs.size() == 1) where = " on " + job_name(cases, verdict, headline.machine_bound.front());
  return fmt::format(
      "it is unclear which strategy is the fastest{}, since this machine was too slow for {}.",
      verdict.has_several_jobs() ? where : "", join_with_and(labels, kMaxEnumerated));
}

bool is_left_open(const Headline& headline) {
  const bool leads_other_jobs = headline.rule == Headline::Rule::kJobsLed && headline.jobs_led > 0;
  return !headline.machine_bound.empty() && headline.standing == Standing::kNoisy &&
         !leads_other_jobs;
}

std::string headlines_text(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  std::string text;
  for (const Headline& headline : verdict.headlines) {
    for (const std::string& sentence :
         {HeadlineWriter(cases, verdict, headline).text(),
          compression_sentence(cases, verdict, headline.compressor)}) {
      if (!sentence.empty()) text += sentence + "\n";
    }
  }
  return fit_to_terminal(text);
}

}  // namespace mergewise
