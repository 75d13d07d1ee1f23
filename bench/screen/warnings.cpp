// SPDX-License-Identifier: Apache-2.0
#include "bench/screen/warnings.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/missed_costs.hpp"
#include "bench/result/trust.hpp"
#include "bench/result/untimed.hpp"
#include "bench/verdict/job_tables.hpp"
#include "bench/verdict/stalled_steps.hpp"
#include "bench/verdict/summary_tables.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

constexpr std::size_t kMaxWarnedNames = 3;

void add_new_text(std::vector<std::string>& texts, std::string text) {
  if (!text.empty()) add_if_new(texts, std::move(text));
}

class WarningFinder {
 public:
  WarningFinder(const StepEvidence& evidence, const StrategyVerdict& verdict)
      : evidence_(evidence), cases_(evidence.cases()), verdict_(verdict) {}

  // Puts the names of the flagged cases into `sentence`, or returns "" if there are none.
  [[nodiscard]] std::string on_flagged(std::initializer_list<Flag> flags,
                                       fmt::format_string<std::string> sentence) const {
    CaseList found;
    for (std::size_t i = 0; i < cases_.size(); ++i) {
      if (verdict_.rows[i].flags.has_any(flags)) found.push_back(i);
    }
    return found.empty() ? "" : fmt::format(sentence, names(found));
  }

  // Words each distinct text that `text_of` finds in any launch, with the cases that have it.
  template <typename TextOf>
  [[nodiscard]] std::string on_each_text(
      const TextOf& text_of, fmt::format_string<std::string, const std::string&> sentence) const {
    std::map<std::string, std::set<std::size_t>> by_text;
    for (std::size_t launch = 0; launch < evidence_.launches(); ++launch) {
      for (std::size_t i = 0; i < cases_.size(); ++i)
        by_text[text_of(evidence_.cases(launch)[i], verdict_.rows[i])].insert(i);
    }
    by_text.erase("");
    std::vector<std::string> sentences;
    for (const auto& [text, found] : by_text) {
      if (sentences.size() == kMaxWarnedNames) {
        sentences.push_back(
            fmt::format("The details have {} more.", by_text.size() - kMaxWarnedNames));
        break;
      }
      sentences.push_back(fmt::format(sentence, names({found.begin(), found.end()}), text));
    }
    return join(sentences, " ");
  }

  [[nodiscard]] std::string distrusted() const {
    std::vector<CaseRecord> worst;
    for (std::size_t i = 0; i < cases_.size(); ++i) {
      const CaseRecord* fewest = &cases_[i];
      for (std::size_t launch = 1; launch < evidence_.launches(); ++launch) {
        const CaseRecord& other = evidence_.cases(launch)[i];
        if (is_timed(other) &&
            (!is_timed(*fewest) || other.timed.summary->count < fewest->timed.summary->count))
          fewest = &other;
      }
      worst.push_back(*fewest);
      worst.back().outcome.flags = verdict_.rows[i].flags;
    }
    return distrust_text(worst, "the times marked \"!\"");
  }

  // The table has medians, which a minority of very long steps does not move.
  [[nodiscard]] std::string stalled_steps() const {
    CaseList found;
    double largest = 0;
    for (std::size_t i = 0; i < cases_.size(); ++i) {
      if (!verdict_.rows[i].flags.has(Flag::kStalledSteps)) continue;
      found.push_back(i);
      largest = std::max(largest, stalling_of(evidence_, i).value_or(0));
    }
    if (found.empty()) return "";
    return fmt::format(
        "In {}, some steps stalled, so the mean step is up to {} longer than the median shown. "
        "Look for lost packets or a busy host.",
        names(found), percent_text(largest));
  }

  // Every case of a job has the findings on its hosts and links.
  [[nodiscard]] std::string findings() const {
    std::vector<std::string> sentences;
    for (std::size_t launch = 0; launch < evidence_.launches(); ++launch) {
      for (const CaseRecord& record : evidence_.cases(launch)) {
        for (const Finding& finding : record.set.findings)
          add_new_text(sentences, finding.sentence());
      }
    }
    return join(sentences, " ");
  }

  // The cases of a single job have rows, which say this.
  [[nodiscard]] std::string unmeasured() const {
    const auto status = [](const CaseRecord& record, const CaseRow& row) {
      return is_skipped(record.job.ratio_fit) ? "" : status_remark(row);
    };
    return verdict_.has_several_jobs() ? on_each_text(status, "Of {}, the status is {}.") : "";
  }

  // Names the case that missed its stored costs by the largest share of its step.
  [[nodiscard]] std::string other_link_costs() const {
    std::string text;
    double largest = 0;
    for (std::size_t launch = 0; launch < evidence_.launches(); ++launch) {
      for (std::size_t i = 0; i < cases_.size(); ++i) {
        const auto missed = missed_link_cost(evidence_.cases(launch)[i]);
        const bool is_flagged = verdict_.rows[i].flags.has(Flag::kOtherLinkCosts);
        if (!is_flagged || !missed || missed->share_of_step <= largest) continue;
        largest = missed->share_of_step;
        text = fmt::format(
            "The plans assume stored costs, by which the collectives of {} take {}, but they took "
            "{}. To plan for this link, measure its costs again.",
            names({i}), human_time(missed->assumed_ns), human_time(missed->took_ns));
      }
    }
    return text;
  }

  // All cases of a job and compressor have the flag.
  [[nodiscard]] std::string sending_is_compute() const {
    std::vector<std::string> jobs;
    for (std::size_t i = 0; i < cases_.size(); ++i) {
      if (!verdict_.rows[i].flags.has(Flag::kSendingIsCompute)) continue;
      const std::string& compressor = cases_[i].set.compressor;
      add_new_text(jobs, job_name(cases_, verdict_, i) +
                             (compressor == "none" ? "" : " with " + compressor));
    }
    if (jobs.empty()) return "";
    return fmt::format(
        "In {}, sending is mostly work for the cores that also compute, so overlap gains little.",
        join_with_and(jobs, kMaxWarnedNames));
  }

  // The remedy must be one that this run's config accepts.
  [[nodiscard]] std::string host_bound(const Result& first) const {
    const std::string finding =
        on_flagged({Flag::kHostBound}, "In {}, the GPU waited for its host to launch its work.");
    if (finding.empty()) return "";
    const auto has_fitted_batch = [](const CaseRecord& record) {
      return record.job.ratio_fit && record.job.ratio_fit->by_batch;
    };
    // Without a link that may be slowed, the ratio alone decides the batch.
    const bool slows_link = first.config->contains("min_backward");
    const bool follows_ratio = !slows_link && std::ranges::all_of(cases_, has_fitted_batch);
    return fmt::format("{} Use a {}, and give each rank two CPUs.", finding,
                       follows_ratio ? "lower `comm_ratio`" : "larger batch");
  }

  [[nodiscard]] std::string slower_compute() const {
    CaseList found;
    double largest = 0;
    for (std::size_t i = 0; i < cases_.size(); ++i) {
      const CaseRow& row = verdict_.rows[i];
      if (!is_notably_slowed(row.hidden, row.proven_slowdown())) continue;
      found.push_back(i);
      largest = std::max(largest, row.compute_slowdown.value_or(0));
    }
    if (found.empty()) return "";
    return fmt::format("In {}, the compute took up to {} longer than alone, so it hides more.",
                       names(found), percent_text(largest));
  }

  [[nodiscard]] std::string ended_searches() const {
    const std::string finding = on_flagged(
        {Flag::kSearchLimit, Flag::kSearchCutShort},
        "In {}, the search for the buckets ended early, so it may have missed better ones.");
    const bool ran_out_of_time = std::ranges::any_of(
        verdict_.rows, [](const CaseRow& row) { return row.flags.has(Flag::kSearchCutShort); });
    return ran_out_of_time ? finding + " A large --budget gives it more time." : finding;
  }

  [[nodiscard]] std::string faster_than_eager() const {
    for (const CaseRecord& record : cases_) {
      if (!record.set.compute || !record.outcome.flags.has(Flag::kFasterThanEager)) continue;
      return fmt::format(
          "The compute{} takes {} here, but about {} in eager PyTorch, so a training may gain "
          "less.",
          verdict_.has_several_jobs() ? " of " + record.job.model : "",
          human_time(record.compute_alone_ns.value_or(0)),
          human_time(record.set.compute->eager_ns));
    }
    return "";
  }

  // Only the plans that the verdict names matter here.
  [[nodiscard]] std::string uncertain_plans() const {
    if (verdict_.launches > 1) return "";
    std::vector<std::string> labels;
    for (const Headline& headline : verdict_.headlines) {
      CaseList named = headline.leaders;
      if (headline.for_ddp) named.push_back(headline.for_ddp->index);
      for (std::size_t i = 0; i < cases_.size(); ++i) {
        const auto is_this_strategy = [&](std::size_t other) {
          return verdict_.rows[other].label == verdict_.rows[i].label;
        };
        if (cases_[i].set.compressor == headline.compressor &&
            verdict_.rows[i].flags.has(Flag::kPlanSensitive) &&
            std::ranges::any_of(named, is_this_strategy))
          add_new_text(labels, case_name(cases_[i], verdict_.rows[i]));
      }
    }
    if (labels.empty()) return "";
    return fmt::format(
        "The measured costs are uncertain, so another run may choose other buckets for {}.",
        join_with_and(labels, kMaxWarnedNames));
  }

 private:
  [[nodiscard]] std::string names(const CaseList& found) const {
    const auto timed = static_cast<std::size_t>(std::ranges::count_if(cases_, is_timed));
    const auto has_time = [&](std::size_t index) { return is_timed(cases_[index]); };
    if (timed > 1 && std::cmp_equal(std::ranges::count_if(found, has_time), timed))
      return "all cases";
    std::vector<std::string> all(found.size());
    for (std::size_t k = 0; k < std::min(found.size(), kMaxWarnedNames); ++k) {
      all[k] = case_name(cases_[found[k]], verdict_.rows[found[k]]);
      if (verdict_.has_several_jobs()) all[k] += " on " + job_name(cases_, verdict_, found[k]);
    }
    return join_with_and(all, kMaxWarnedNames);
  }

  const StepEvidence& evidence_;
  std::span<const CaseRecord> cases_;
  const StrategyVerdict& verdict_;
};

// Names the case whose real kernels missed their given costs by the largest share of its step.
std::string other_compressor_costs(const Result& result) {
  const bool copies = result.config->is_object() && result.config->value("buffers", "") == "copy";
  std::string text;
  double largest = 0;
  for (const CaseRecord& record : result.cases) {
    const bool has_given_costs =
        record.timed.compression && result.profiles.contains(record.set.profile) &&
        !std::ranges::contains(result.calibrations, record.set.profile, &Calibration::profile);
    if (!has_given_costs) continue;
    const auto missed =
        missed_compressor_cost(record, result.profiles.at(record.set.profile), copies);
    if (!missed || missed->share_of_step <= largest) continue;
    largest = missed->share_of_step;
    text = fmt::format(
        "The plans for {} assume that it takes {} in a step of {}, but it took {}.{}",
        record.set.compressor, human_time(missed->assumed_ns), record.choice.strategy,
        human_time(missed->took_ns),
        has_real_compute(result)
            ? ""
            : " To wait for the assumed time, set `compute: {compressors: simulated}`.");
  }
  return text;
}

std::string throttling_text(const CaseRecord& record, const CaseRow& /*row*/) {
  return join_with_and(record.timed.clocks.slowed_by());
}

std::string unused_setting_text(const CaseRecord& record, const CaseRow& /*row*/) {
  return record.outcome.not_used;
}

std::string objection_text(const CaseRecord& record, const CaseRow& /*row*/) {
  return record.recorded.device_records ? record.recorded.device_records->objection : "";
}

std::string wasteful_compressor(const CaseRecord& record, const CaseRow& /*row*/) {
  return relative_sent_bytes(record) > 1 ? record.set.compressor : "";
}

std::string replaced_name(const CaseRecord& record, const CaseRow& row) {
  return row.replaces_built_in ? record.choice.strategy : "";
}

}  // namespace

std::string skipped_jobs_text(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  std::vector<std::string> sentences;
  for (const JobRanking& ranking : verdict.rankings) {
    const std::size_t first = ranking.cases.front();
    if (!is_skipped(cases[first].job.ratio_fit)) continue;
    add_new_text(sentences, fmt::format("{} was skipped: {}.", job_name(cases, verdict, first),
                                        cases[first].outcome.reason));
  }
  if (const std::size_t jobs = sentences.size(); jobs > kMaxWarnedNames + 1) {
    sentences.resize(kMaxWarnedNames);
    sentences.push_back(fmt::format("So were {} more jobs.", jobs - kMaxWarnedNames));
  }
  return join(sentences, " ");
}

std::string left_out_of_scores_text(std::span<const CaseRecord> cases,
                                    const StrategyVerdict& verdict) {
  std::vector<std::string> sentences;
  for (Scores scores : verdict.scores) {
    std::erase_if(scores.left_out_rankings, [&](std::size_t k) {
      return is_skipped(cases[verdict.rankings[k].cases.front()].job.ratio_fit);
    });
    if (!scores.comm_ratio) add_new_text(sentences, left_out_of_score_text(cases, verdict, scores));
  }
  return join(sentences, " ");
}

Warnings measured_warnings(const Result& first, const StepEvidence& evidence,
                           const StrategyVerdict& verdict) {
  const WarningFinder find(evidence, verdict);
  Warnings warnings{
      {Warning::kHostsAndLinks, find.findings()},
      {Warning::kSkippedJobs, skipped_jobs_text(evidence.cases(), verdict)},
      {Warning::kUnusedSetting, find.on_each_text(unused_setting_text, "In {}: {}.")}};
  for (const CaseRecord& record : evidence.cases()) {
    const auto why = why_untimed(record.outcome.flags);
    if (!why) continue;
    warnings[Warning::kUntimed] = "Only the sums were verified: " + *why + ".";
    return warnings;
  }
  warnings.insert({
      {Warning::kDistrusted, find.distrusted()},
      {Warning::kStalledSteps, find.stalled_steps()},
      {Warning::kUntypicalTimeline,
       find.on_flagged({Flag::kUntypicalTimeline},
                       "In {}, the recorded steps were unlike the timed ones or each other, so the "
                       "hidden share may be off.")},
      {Warning::kUnmeasured, find.unmeasured()},
      {Warning::kLeftOutOfScore, left_out_of_scores_text(evidence.cases(), verdict)},
      {Warning::kMissedRatio, missed_ratios_text(evidence.cases(), verdict, verdict.scores)},
      {Warning::kReplacedBuiltIn,
       find.on_each_text(replaced_name, "In {}, your command replaces the built-in {}.")},
      {Warning::kOversubscribed,
       find.on_flagged({Flag::kOversubscribed},
                       "In {}, the ranks had more threads than their host has CPUs, so they may "
                       "have waited for each other.")},
      {Warning::kSendingIsCompute, find.sending_is_compute()},
      {Warning::kHostBound, find.host_bound(first)},
      {Warning::kSlowerCompute, find.slower_compute()},
      {Warning::kLoweredClocks,
       find.on_each_text(throttling_text, "In {}, the GPU's clocks were lowered by {}.")},
      {Warning::kGpuRecordsDisagree, find.on_each_text(objection_text, "In {}, {}.")},
      {Warning::kFasterThanEager, find.faster_than_eager()},
      {Warning::kTooLargeToTrain,
       find.on_flagged({Flag::kTooLargeToTrain},
                       "In {}, this batch does not fit into the GPU's memory in a training with "
                       "Adam and without checkpointing, by our estimate.")},
      {Warning::kSendsMore,
       find.on_each_text(wasteful_compressor, "In {}, {} sends more bytes than no compression.")},
      {Warning::kOtherLinkCosts, find.other_link_costs()},
      {Warning::kOtherCompressorCosts, other_compressor_costs(first)},
      {Warning::kMispredicted,
       find.on_flagged({Flag::kMispredicted},
                       "In {}, the prediction that chose the buckets missed the step by over 10 %, "
                       "so better ones may exist.")},
      {Warning::kUncertainPlans, find.uncertain_plans()},
      {Warning::kSearchGaveUp, find.ended_searches()},
      {Warning::kWithoutZeroWaits,
       find.on_flagged({Flag::kWithoutZeroWaits},
                       "In {}, ZeRO's waits and its all-gather are left out of the time.")},
  });
  return warnings;
}

}  // namespace mergewise
