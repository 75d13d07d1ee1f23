// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/uncertainty.hpp"

#include "bench/core/text.hpp"
#include "bench/result/comparisons.hpp"
#include "bench/result/trust.hpp"
#include "bench/settings/step_text.hpp"
#include "bench/settings/strategy_names.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

// Something that could still change the advice. Both texts are clauses.
struct OpenPoint {
  std::string finding;
  std::string remedy;
  double gain = 0;  // the observed or predicted fraction of the advised step
};

bool lacks_samples(const CaseRecord& record) {
  return record.timed.summary.value().count < kMinSamplesForInterval ||
         record.outcome.flags.has(Flag::kFewSamples);
}

std::string way_to_more_samples(const CaseRecord& record) {
  if (record.timed.stopped == "budget") return "run again with a larger `--budget`";
  if (record.outcome.status == CaseStatus::kPartial) return "let the run finish";
  return lacks_samples(record) ? "run again with `--samples 10` or more"
                               : "measure more steps on an idle machine";
}

std::string rival_name(const CaseRecord& record, const CaseRow& row) {
  return strategy_name(row.label) +
         (record.set.compressor == "none" ? "" : " with " + record.set.compressor);
}

std::string gain_words(double gain) {
  return percent_text(std::abs(gain)) + (gain < 0 ? " slower" : " faster");
}

class OpenPoints {
 public:
  OpenPoints(const SettingAdvice& advice, std::span<const CaseRecord> cases)
      : cases_(cases),
        training_(advice.question.training),
        advised_(advice.question.candidates[advice.choice.advised.value()]),
        own_(cases[advised_.cases[0]]),
        keeps_(advice.choice.advised == advice.question.baseline) {}

  void add_measured(const Candidate& rival, const CaseRow& row) {
    const CaseRecord& record = cases_[rival.cases[0]];
    if (&rival == &advised_ || !competes(record)) return;
    const PlanComparison found = compare_pair(cases_, rival.cases, advised_.cases);
    const Interval& interval = found.ratio.interval;
    const double gain = 1 - found.ratio.value;
    const std::string observed =
        fmt::format("{} was {}", rival_name(record, row), gain_words(gain));
    const CaseRecord& shorter =
        record.timed.summary->count < own_.timed.summary->count ? record : own_;
    const bool is_wide = found.ordering == Ordering::kInconclusive ||
                         found.ratio.value - interval.low > kMaxOverlooked;
    const bool is_disturbed = !rival.doubts.empty() || !advised_.doubts.empty();
    if (lacks_samples(shorter)) {
      add(record,
          {observed + ", but " + samples_clause(shorter), way_to_more_samples(shorter), gain});
    } else if (is_wide && interval.low < 1 - notable_gain(record)) {
      add(record, {fmt::format("{}, and the noise could hide a gain of up to {}", observed,
                               percent_text(1 - interval.low)),
                   way_to_more_samples(shorter), gain});
    } else if (is_disturbed && predicted_gain(record).value_or(0) > notable_gain(record)) {
      add(record, {fmt::format("{} in a disturbed run, and is predicted to be {}", observed,
                               gain_words(predicted_gain(record).value())),
                   "run again on an idle machine", gain});
    }
  }

  void add_missing(const CaseRecord& record, const CaseRow& row) {
    if (!competes(record)) return;
    const bool failed = record.outcome.status == CaseStatus::kFailed;
    std::string finding = rival_name(record, row) + (failed ? " failed" : " was not measured");
    const std::optional<double> gain = predicted_gain(record);
    if (gain) finding += ", and is predicted to be " + gain_words(*gain);
    add(record,
        {finding,
         failed ? "fix that failure and run again" : "give the run more time with `--budget`",
         gain.value_or(0)});
  }

  [[nodiscard]] std::optional<OpenPoint> largest() const {
    if (largest_ || !keeps_ || !lacks_samples(own_)) return largest_;
    return OpenPoint{fmt::format("the step took {}, but {}", step_text(advised_.step_ns, false),
                                 samples_clause(own_)),
                     way_to_more_samples(own_)};
  }

 private:
  static std::string samples_clause(const CaseRecord& record) {
    const auto count = static_cast<std::int64_t>(record.timed.summary.value().count);
    return counted(count, "sample") + (count == 1 ? " is too few" : " are too few");
  }
  [[nodiscard]] bool competes(const CaseRecord& record) const {
    return record.set.compressor == own_.set.compressor ||
           hazard_of(DdpSetting{.compressor = record.set.compressor}, training_) == Hazard::kNone;
  }
  [[nodiscard]] double notable_gain(const CaseRecord& record) const {
    return record.set.compressor == own_.set.compressor ? kMaxOverlooked : kMinLossyGain;
  }
  [[nodiscard]] std::optional<double> predicted_gain(const CaseRecord& record) const {
    if (!record.predicted.step_ns || !own_.predicted.step_ns) return std::nullopt;
    return saving(*record.predicted.step_ns, *own_.predicted.step_ns);
  }

  // A proven gain stands, so only a rival that promises clearly more is worth a warning.
  void add(const CaseRecord& rival, OpenPoint point) {
    if (!keeps_ && point.gain < notable_gain(rival)) return;
    if (!largest_ || point.gain > largest_->gain) largest_ = std::move(point);
  }

  std::span<const CaseRecord> cases_;
  const Training& training_;
  const Candidate& advised_;
  const CaseRecord& own_;
  bool keeps_;
  std::optional<OpenPoint> largest_;
};

// Only the cases that the advice rests on can make it doubtful.
std::string distrust_of(const SettingAdvice& advice, std::span<const CaseRecord> cases) {
  const std::vector<Candidate>& all = advice.question.candidates;
  const Candidate& baseline = all[advice.question.baseline.value()];
  const Candidate& advised = all[advice.choice.advised.value()];
  const double to_beat =
      (1 - kMinDifference) * cases[advised.cases[0]].predicted.step_ns.value_or(0);
  std::vector<CaseRecord> compared;
  for (const Candidate& candidate : all) {
    const CaseRecord& record = cases[candidate.cases[0]];
    const bool is_rival = &advised == &baseline && record.predicted.step_ns.value_or(0) < to_beat &&
                          (candidate.compressor() == baseline.compressor() ||
                           hazard_of(candidate.setting, advice.question.training) == Hazard::kNone);
    if (&candidate == &baseline || &candidate == &advised || is_rival) compared.push_back(record);
  }
  return distrust_text(compared);
}

}  // namespace

void add_uncertainty(SettingAdvice& advice, std::span<const CaseRecord> cases,
                     std::span<const CaseRow> rows, std::span<const std::size_t> missing) {
  const Question& question = advice.question;
  if (!question.baseline || !advice.choice.advised || !question.sends) return;
  advice.doubt = distrust_of(advice, cases);
  OpenPoints points(advice, cases);
  for (const Candidate& candidate : question.candidates)
    points.add_measured(candidate, rows[candidate.cases[0]]);
  for (const std::size_t index : missing) points.add_missing(cases[index], rows[index]);
  const std::optional<OpenPoint> open = points.largest();
  if (!open) return;
  const std::string action = fmt::format("To decide it, {}.", open->remedy);
  if (advice.choice.advised != question.baseline) {
    advice.doubt += fmt::format("{}Another setting may beat the advised one: {}. {}",
                                advice.doubt.empty() ? "" : " ", open->finding, action);
    return;
  }
  advice.outcome = AdviceOutcome::kUndecided;
  advice.choice.advised.reset();
  advice.headline = fmt::format("Undecided: {}.", open->finding);
  advice.action = action;
  // The headline already says that the samples are too few.
  const auto has_other_doubts = [](const Candidate& candidate) {
    return !candidate.doubts.empty() && candidate.doubts != Flags{Flag::kFewSamples};
  };
  if (std::ranges::none_of(question.candidates, has_other_doubts)) advice.doubt.clear();
  if (question.candidates[*question.baseline].lossy() && !advice.code.empty()) {
    advice.action += " Your compressor is lossy, and needs these lines with any buckets:";
  } else {
    advice.code.clear();
  }
  advice.notes.clear();
  write_table(advice, shown_candidates(advice));
}

}  // namespace mergewise
