// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/conclusion_text.hpp"

#include "bench/analysis/advice/strategy_names.hpp"
#include "bench/verdict/conclusion_table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/trust.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <cmath>

namespace mergewise {
namespace {

constexpr std::size_t kMaxEnumerated = 5;

// The last part takes the rounding errors, so that the printed figures add up too.
std::string split_text(const StepGain& gain) {
  const int digits = gain.saved_ns >= 1e6 ? 1 : 3;
  const double unit = 1e6 / std::pow(10, digits);
  const auto rounded = [&](Nanoseconds time) { return std::round(time / unit) * unit; };
  const auto shown = [&](Nanoseconds time) { return fixed(rounded(time) / 1e6, digits) + " ms"; };
  const auto part = [&](Nanoseconds time, const char* good, const char* bad) {
    if (rounded(time) == 0) return std::string("the same");
    return shown(std::abs(time)) + " " + (time > 0 ? good : bad);
  };
  std::string text = fmt::format("{} ({:.1f} %)", shown(gain.saved_ns), 100 * gain.saved_share);
  if (!gain.parts) return text;
  const GainParts& parts = *gain.parts;
  text += fmt::format(
      ", with {} communication, {} overlap and {} cost to compute",
      part(parts.communication_ns, "less", "more"), part(parts.overlap_ns, "more", "less"),
      part(rounded(gain.saved_ns) - rounded(parts.communication_ns) - rounded(parts.overlap_ns),
           "less", "more"));
  if (parts.uncertainty_ns > gain.saved_ns / 4)
    text += fmt::format(" (these parts may be off by {})", shown(parts.uncertainty_ns));
  return text;
}

class ConclusionWriter {
 public:
  explicit ConclusionWriter(std::span<const CaseRecord> cases)
      : cases_(cases),
        labels_(strategy_labels(cases)),
        several_(std::ranges::any_of(
            cases, [&](const CaseRecord& other) { return !same_job(other, cases[0]); })) {}

  [[nodiscard]] bool has_several_jobs() const { return several_; }

  [[nodiscard]] std::string winner_sentence(const CompressorConclusion& found) const {
    const std::string start = compressor_phrase(found.compressor) + ", ";
    if (found.standing == Standing::kAlone)
      return start + "only " + name(found.jobs[0].cases[0]) + " was measured.";
    if (found.standing == Standing::kTooFewSamples) return start + undecided(found.jobs[0]);
    bool unsure = false;
    for (const JobConclusion& job : found.jobs)
      unsure =
          unsure || std::ranges::any_of(job.cases, [&](std::size_t i) { return distrusted(i); });
    return start + leaders(found) + gain_over_ddp(found) +
           (unsure ? "; some of these times are unsure." : ".");
  }

  [[nodiscard]] std::string compression_sentence(const CompressorConclusion& found) const {
    std::vector<StepGain> gains;
    for (const JobConclusion& job : found.jobs) {
      if (job.from_compression) gains.push_back(*job.from_compression);
    }
    if (gains.empty()) return "";
    std::ranges::stable_sort(gains, std::greater<>(), &StepGain::saved_share);
    std::vector<std::string> changes;
    bool with_ddp = true;
    for (const StepGain& gain : gains) {
      changes.push_back(change(gain, changes.empty()));
      with_ddp = with_ddp && cases_[gain.of].strategy == kDdpBaseline &&
                 cases_[gain.over].strategy == kDdpBaseline;
    }
    return fmt::format("The compression itself, which is lossy, changes {} by {}.",
                       with_ddp ? "the step with DDP's buckets" : "the fastest step",
                       join_with_and(changes, kMaxEnumerated));
  }

 private:
  [[nodiscard]] bool distrusted(std::size_t i) const {
    return !distrust_text(cases_.subspan(i, 1)).empty();
  }

  [[nodiscard]] std::string name(std::size_t i) const {
    return strategy_name(labels_[i]) +
           (cases_[i].updates_by_bucket ? fmt::format(" ({})", kNotForDdp) : "");
  }

  [[nodiscard]] std::string on_job(std::size_t i) const {
    return several_ ? " on " + job_name(cases_, cases_[i]) : "";
  }

  [[nodiscard]] std::string baseline(std::size_t i) const {
    return labels_[i] == kDdpBaseline ? "DDP's buckets" : name(i);
  }

  [[nodiscard]] std::string undecided(const JobConclusion& job) const {
    const std::size_t best = job.leaders[0];
    const auto& gain = job.over_ddp;
    return fmt::format(
        "the winner is undecided: {} has the lowest median{}{}, but every case needs at least {} "
        "samples, so raise --budget or iterations.max.",
        name(best), on_job(best),
        gain && gain->saved_ns > 0
            ? fmt::format(", {:.1f} % below {}", 100 * gain->saved_share, baseline(gain->over))
            : "",
        kMinSamplesForInterval);
  }

  [[nodiscard]] std::string leaders(const CompressorConclusion& found) const {
    std::vector<std::string> names;
    for (const std::size_t i : found.winners) names.push_back(name(i));
    std::string text = join_with_and(names, kMaxEnumerated);
    const bool alone = found.standing == Standing::kWinner;
    if (found.standing == Standing::kNoisy) {
      text = "the times are too noisy to decide between " + text;
    } else {
      text = alone ? text + " wins" : "there is a tie between " + text;
    }
    if (found.jobs.size() == 1) return text;
    return text + fmt::format(" ({}unbeaten in {} of {} jobs)", alone ? "" : "each ",
                              found.jobs_led, found.jobs.size());
  }

  [[nodiscard]] std::string gain_over_ddp(const CompressorConclusion& found) const {
    if (const auto& gain = found.largest_gain) {
      return fmt::format(": over {}, {} saves {}{}", baseline(gain->over),
                         found.winners.size() == 1 ? "it" : name(gain->of),
                         found.jobs.size() > 1 ? "most" + on_job(gain->of) + ", " : "",
                         split_text(*gain));
    }
    const auto has_ddp = [](const JobConclusion& job) { return job.over_ddp.has_value(); };
    const auto is_ddp = [&](std::size_t i) { return cases_[i].strategy == kDdpBaseline; };
    if (found.standing == Standing::kNoisy)
      return ", so measure more iterations on an idle machine";
    return std::ranges::any_of(found.jobs, has_ddp) && !std::ranges::all_of(found.winners, is_ddp)
               ? ", with no measurable gain over DDP's buckets"
               : "";
  }

  [[nodiscard]] std::string change(const StepGain& gain, bool with_times) const {
    std::vector<std::string> remarks;
    if (with_times) {
      remarks.push_back(fmt::format("{:.1f} to {:.1f} ms",
                                    cases_[gain.over].summary.value().median / 1e6,
                                    cases_[gain.of].summary.value().median / 1e6));
    }
    if (gain.ordering == Ordering::kNoDifference) {
      remarks.emplace_back("not measurable");
    } else if (gain.ordering != Ordering::kFaster && gain.ordering != Ordering::kSlower) {
      remarks.emplace_back("undecided");
    } else if (distrusted(gain.of) || distrusted(gain.over)) {
      remarks.emplace_back("unsure");
    }
    return fmt::format("{}{}{}", change_text(-gain.saved_share), on_job(gain.of),
                       remarks.empty() ? "" : " (" + join(remarks) + ")");
  }

  std::span<const CaseRecord> cases_;
  std::vector<std::string> labels_;
  bool several_;
};

const char* standing_id(Standing standing) {
  constexpr std::array kIds{"winner", "tie", "inconclusive", "too_few_samples", "alone"};
  return kIds.at(static_cast<std::size_t>(standing));
}

nlohmann::json step_gain_json(const std::optional<StepGain>& gain) {
  if (!gain) return nullptr;
  nlohmann::json out{{"case", gain->of},
                     {"against", gain->over},
                     {"verdict", name_of(gain->ordering)},
                     {"saved_ns", gain->saved_ns}};
  if (const auto& parts = gain->parts) {
    out["parts_ns"] = {{"communication", parts->communication_ns},
                       {"overlap", parts->overlap_ns},
                       {"compute", parts->compute_ns}};
    out["uncertainty_ns"] = parts->uncertainty_ns;
  }
  return out;
}

}  // namespace

nlohmann::json conclusion_json(std::span<const CaseRecord> cases) {
  const ConclusionWriter writer(cases);
  nlohmann::json out = nlohmann::json::array();
  for (const CompressorConclusion& found : conclude_run(cases)) {
    nlohmann::json jobs = nlohmann::json::array();
    for (const JobConclusion& job : found.jobs) {
      jobs.push_back({{"outcome", standing_id(job.standing)},
                      {"leaders", job.leaders},
                      {"over_ddp", step_gain_json(job.over_ddp)},
                      {"from_compression", step_gain_json(job.from_compression)}});
    }
    out.push_back({{"compressor", found.compressor},
                   {"outcome", standing_id(found.standing)},
                   {"winners", found.winners},
                   {"text", writer.winner_sentence(found)},
                   {"compression_text", writer.compression_sentence(found)},
                   {"jobs", std::move(jobs)}});
  }
  return out;
}

std::string conclusion_text(std::span<const CaseRecord> cases) {
  const ConclusionWriter writer(cases);
  std::string text;
  for (const CompressorConclusion& found : conclude_run(cases)) {
    if (writer.has_several_jobs()) text += conclusion_table(cases, found);
    for (const std::string& sentence :
         {writer.winner_sentence(found), writer.compression_sentence(found)}) {
      if (!sentence.empty()) text += fit_to_terminal(sentence + "\n");
    }
    if (writer.has_several_jobs()) text += "\n";
  }
  return text.empty() || writer.has_several_jobs() ? text : text + "\n";
}

}  // namespace mergewise
