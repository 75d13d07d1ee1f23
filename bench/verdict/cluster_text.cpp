// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/cluster_text.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/quantity.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/memory_flags.hpp"
#include "bench/verdict/change_range.hpp"
#include "bench/verdict/cluster_choice.hpp"
#include "bench/verdict/cluster_groups.hpp"
#include "bench/verdict/cluster_rankings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <map>

namespace mergewise {
namespace {

using ClusterEntries = std::vector<ClusterEntry>;

// A batch of one keeps the weights, the gradients and the optimizer's state.
bool fits_at_smaller_batch(const CaseRecord& record, const PeakMemory& memory) {
  const double of_batch = memory.activations + memory.logits;
  const double at_one =
      memory.needed() - of_batch + of_batch / static_cast<double>(record.job.batch);
  return at_one <= static_cast<double>(memory.available.value_or(0));
}

std::string why_unusable(const CaseRecord& record) {
  if (lacks_its_gather(record)) return "its time leaves out the all-gather of the parameters";
  if (!exceeds_memory(record) || !record.predicted.memory)
    return record.outcome.reason.empty() ? "it has no time under one of the assumptions"
                                         : record.outcome.reason;
  const std::string shortage =
      fmt::format("at batch {} it needs {}, and the GPU has {}", record.job.batch,
                  gib_text(record.predicted.memory->needed()),
                  gib_text(static_cast<double>(record.predicted.memory->available.value_or(0))));
  if (fits_at_smaller_batch(record, *record.predicted.memory))
    return shortage + ", so try a smaller --batch";
  return shortage +
         ". To look for a sharded setting that fits, run `mergewise simulate --model MODEL` with "
         "the same flags, but without the config";
}

std::vector<std::string> ranking_notes(const ClusterRanking& ranking,
                                       std::span<const CaseRecord> cases,
                                       std::span<const CaseRow> rows) {
  std::map<std::string, std::vector<std::string>> by_reason;
  for (const std::size_t index : ranking.left_out_jobs)
    by_reason[why_unusable(cases[index])].push_back(cases[index].job.model);
  for (const std::size_t index : ranking.left_out_strategies)
    by_reason[why_unusable(cases[index])].push_back("`" + rows[index].label + "`");
  std::vector<std::string> notes;
  for (const auto& [reason, names] : by_reason)
    notes.push_back(fmt::format("The ranking leaves out {}: {}.", join_with_and(names), reason));
  std::vector<std::string> frequent;
  for (const ClusterEntry& entry : ranking.entries) {
    const bool sends_often = std::ranges::any_of(entry.cases, [&](std::size_t index) {
      return cases[index].outcome.flags.has(Flag::kSendsEachMicroBatch);
    });
    if (sends_often) frequent.push_back("`" + entry.label + "`");
  }
  if (!frequent.empty()) {
    notes.push_back(fmt::format(
        "With {}, FSDP communicates in each micro-batch, because the memory or the config "
        "requires it.",
        join_with_and(frequent)));
  }
  return notes;
}

// Merges those of all jobs, including the jobs that are left out.
std::string assumed_text(const ClusterRanking& ranking, std::span<const CaseRecord> cases) {
  Assumptions all;
  const auto add_new = [](std::vector<std::string>& known, const std::vector<std::string>& more) {
    for (const std::string& text : more) {
      add_if_new(known, text);
    }
  };
  for (const auto* jobs : {&ranking.baselines, &ranking.left_out_jobs}) {
    for (const std::size_t index : *jobs) {
      const Assumptions own = cases[index].predicted.assumed.value_or(Assumptions());
      add_new(all.values, own.values);
      add_new(all.remarks, own.remarks);
    }
  }
  if (!all.values.empty())
    all.remarks.insert(all.remarks.begin(), "Assumed: " + join(all.values) + ".");
  return join(all.remarks, " ");
}

class ClusterConclusion {
 public:
  ClusterConclusion(const ClusterRanking& ranking, std::span<const CaseRecord> cases,
                    const StrategyVerdict& verdict)
      : ranking_(ranking), cases_(cases), verdict_(verdict) {}

  [[nodiscard]] std::vector<std::string> sentences() const {
    if (ranking_.entries.empty()) return {"No job could be ranked."};
    std::vector<std::string> all{action(), range(), lead(), weights(), lossy()};
    if (!all.back().empty()) all.back() += " Rounding the gradients is lossy, and has no place.";
    std::erase(all, "");
    return all;
  }

  [[nodiscard]] std::string lossless() const {
    if (ranking_.entries.empty()) return sentences().front();
    std::vector<std::string> all{action(), range(), lead()};
    std::erase(all, "");
    return join(all, " ");
  }

  [[nodiscard]] std::string lossy() const {
    std::vector<std::string> found;
    for (const ClusterEntry& entry : ranking_.entries) {
      if (entry.kind != ClusterEntry::Kind::kLossy || (entry.is_hook && is_hook_told())) continue;
      const bool has_own_baseline = entry.is_hook && hook_has_own_baseline(ranking_, cases_);
      found.push_back(fmt::format(
          "{} is at {}{}.", entry.is_hook ? "DDP with only PyTorch's 16-bit hook" : name(entry),
          scores(entry), has_own_baseline ? ", against DDP's default without a compressor" : ""));
    }
    return join(found, " ");
  }

 private:
  using Outcome = ClusterRanking::Outcome;

  [[nodiscard]] bool is_baseline(const ClusterEntry& entry) const {
    return entry.cases == ranking_.baselines;
  }
  // Each compressor's ranking has the same hook, against the same uncompressed baseline.
  [[nodiscard]] bool is_hook_told() const {
    const std::string place = cluster_name(cases_[ranking_.first_case]);
    return std::ranges::any_of(verdict_.clusters, [&](const ClusterRanking& other) {
      return other.first_case < ranking_.first_case &&
             cluster_name(cases_[other.first_case]) == place &&
             std::ranges::any_of(other.entries, &ClusterEntry::is_hook);
    });
  }

  [[nodiscard]] bool has_gains() const {
    return ranking_.outcome == Outcome::kWinner || ranking_.outcome == Outcome::kLeadingGroup;
  }

  [[nodiscard]] std::string name(const ClusterEntry& entry) const {
    return is_baseline(entry) ? ranking_.baseline_name : "`" + entry.label + "`";
  }

  [[nodiscard]] static std::string scores(const ClusterEntry& entry) {
    return fmt::format("{} with the slowdown and {} without",
                       change_text(entry.score.with_slowdown),
                       change_text(entry.score.without_slowdown));
  }

  // The mean may gain although one model loses, which must then keep its default.
  [[nodiscard]] std::string caps_to_set(const ClusterEntry& entry) const {
    std::vector<std::string> caps;
    for (std::size_t job = 0; job < entry.cases.size(); ++job) {
      if (worse_of(entry.changes[job]) >= 0) continue;
      const CaseRecord& record = cases_[entry.cases[job]];
      caps.push_back(fmt::format("`bucket_cap_mb={}`", single_cap_mb(record).value_or(0)));
      if (entry.cases.size() > 1) caps.back() += " for " + job_label(entry, record);
    }
    return join_with_and(caps);
  }

  [[nodiscard]] std::string job_label(const ClusterEntry& entry, const CaseRecord& record) const {
    const auto namesakes = std::ranges::count_if(entry.cases, [&](std::size_t index) {
      return cases_[index].job.model == record.job.model;
    });
    return namesakes > 1 ? fmt::format("{} at batch {}", record.job.model, record.job.batch)
                         : record.job.model;
  }

  [[nodiscard]] std::string change_in_ddp(const ClusterEntry& entry) const {
    const CaseRecord& first = cases_[entry.cases.front()];
    if (single_cap_mb(first)) {
      return fmt::format("set {}: {} is at {}.", caps_to_set(entry), name(entry), scores(entry));
    }
    return fmt::format(
        "use the buckets of {}, which are at {}. `mergewise plan RESULT --strategy {} --export "
        "ddp` prints them.",
        name(entry), scores(entry), first.choice.strategy);
  }

  [[nodiscard]] std::string keep_ddp() const {
    std::string text = "keep " + ranking_.baseline_name;
    if (!ranking_.best_for_ddp || ranking_.outcome == Outcome::kHardlyMatters) return text + ".";
    text += fmt::format(": no other buckets for DDP gain {:.0f} % under both assumptions.",
                        100 * kNotableGain);
    const ClusterEntry& best = ranking_.entries[*ranking_.best_for_ddp];
    const std::optional<double> cap = single_cap_mb(cases_[best.cases.front()]);
    if (!cap || best.cases.size() > 1) return text;
    return text + fmt::format(" With `bucket_cap_mb={}`, DDP is at {}.", *cap, scores(best));
  }

  // Returns what must be set besides the entry's label, beginning with a space, or "".
  [[nodiscard]] std::string further_options(const ClusterEntry& entry) const {
    constexpr std::size_t kMaxListed = 4;
    const Options switches = fixed_options_beyond_label(verdict_.rows[entry.cases.front()]);
    std::vector<std::string> sizes;
    for (const std::size_t index : entry.cases) {
      const CaseRecord& record = cases_[index];
      if (record.planned.tuned.values().empty()) continue;
      sizes.push_back("`" + options_text(record.planned.tuned) + "`");
      if (entry.cases.size() > 1) sizes.back() += " for " + job_label(entry, record);
    }
    if (sizes.size() > kMaxListed) sizes = {"the tuned sizes that the details list"};
    std::vector<std::string> parts;
    if (!switches.values().empty()) parts.push_back("`" + options_text(switches) + "`");
    if (!sizes.empty()) parts.push_back(join_with_and(sizes));
    return parts.empty() ? "" : " It needs " + join(parts, ", and ") + ".";
  }

  // The mean over several models can hide a loss on one of them.
  [[nodiscard]] std::string range() const {
    std::optional<std::size_t> named = ranking_.beyond_ddp;
    if (!named && ranking_.changes_ddp) named = ranking_.best_for_ddp;
    if (!named && ranking_.outcome == Outcome::kWinner) named = 0;
    if (!named || ranking_.entries[*named].cases.size() < 2) return "";
    const ClusterEntry& entry = ranking_.entries[*named];
    const auto better_of = [](const ChangePair& change) {
      return std::min(change.with_slowdown, change.without_slowdown);
    };
    const auto worst = std::ranges::max_element(entry.changes, {}, worse_of);
    const ChangeRange all{.least = better_of(std::ranges::min(entry.changes, {}, better_of)),
                          .greatest = worse_of(*worst)};
    const CaseRecord& job =
        cases_[entry.cases[static_cast<std::size_t>(worst - entry.changes.begin())]];
    return fmt::format(
        "In the single jobs, {} is at {}{}.", name(entry), range_text(all),
        all.greatest >= kNotableGain ? ", and can lose on " + job_label(entry, job) : "");
  }

  [[nodiscard]] std::string action() const {
    if (ranking_.outcome == Outcome::kUnranked) return "";
    std::string within = ranking_.changes_ddp
                             ? change_in_ddp(ranking_.entries[ranking_.best_for_ddp.value()])
                             : keep_ddp();
    if (!ranking_.beyond_ddp) {
      within.front() = static_cast<char>(std::toupper(within.front()));
      return within;
    }
    const ClusterEntry& other = ranking_.entries[*ranking_.beyond_ddp];
    return fmt::format("If your training can follow it, use {}, which is at {}.{} Otherwise {}",
                       name(other), scores(other), further_options(other), within);
  }

  [[nodiscard]] std::string lead() const {
    constexpr std::size_t kMaxNamed = 4;
    const ClusterEntry& first = ranking_.entries.front();
    if (ranking_.outcome == Outcome::kUnranked)
      return fmt::format("No other strategy was ranked against {}.", ranking_.baseline_name);
    if (ranking_.outcome == Outcome::kHardlyMatters) {
      return fmt::format(
          "Merging hardly matters on this cluster: no ranked strategy gains {:.0f} % over {}.",
          100 * kNotableGain, ranking_.baseline_name);
    }
    if (ranking_.outcome == Outcome::kWinner)
      return fmt::format("{} is predicted to be the fastest, at {}.", name(first), scores(first));
    std::vector<std::string> names;
    for (const ClusterEntry& entry : ranking_.entries) {
      if (entry.place == 1U) names.push_back(name(entry));
    }
    return fmt::format(
        "No strategy leads by {:.0f} points under both assumptions. The leading group is {}.",
        100 * kMinLead, join_with_and(names, kMaxNamed));
  }

  [[nodiscard]] std::string best_with_own_types() const {
    ClusterEntries entries = ranking_.entries;
    std::erase_if(entries,
                  [](const ClusterEntry& entry) { return !entry.place || entry.half_weights; });
    std::ranges::stable_sort(entries, {},
                             [](const ClusterEntry& entry) { return entry.score.with_slowdown; });
    const ClusterEntries group = leading_group(entries);
    std::string text = name(group.front());
    if (!is_baseline(group.front())) text += ", at " + scores(group.front());
    if (group.size() == 1) return text;
    return text + fmt::format(" ({} within {:.0f} points)", counted(std::ssize(group) - 1, "other"),
                              100 * kMinLead);
  }

  [[nodiscard]] std::string weights() const {
    const auto half = std::ranges::find_if(ranking_.entries, &ClusterEntry::half_weights);
    if (half == ranking_.entries.end()) return "";
    if (half->kind == ClusterEntry::Kind::kNeedsMixedPrecision)
      return "16-bit weights need mixed precision. These layers compute in 32 bits, so those "
             "entries have no place.";
    std::string text = "16-bit weights need mixed precision.";
    if (!has_gains()) return text;
    return text + fmt::format(" The fastest that sends only fp32 is {}.", best_with_own_types());
  }

  const ClusterRanking& ranking_;
  std::span<const CaseRecord> cases_;
  const StrategyVerdict& verdict_;
};

}  // namespace

std::string cluster_name(const CaseRecord& record) {
  std::string text = counted(record.job.ranks, "rank");
  if (!record.job.accelerator.empty()) text += " of " + record.job.accelerator;
  text += ", " + record.job.cluster;
  if (record.job.gbps > 0 && !record.job.one_node)
    text += fmt::format(" at {:.6g} Gbit/s", record.job.gbps);
  return text + requested_ratio_text(record.job.ratio_fit);
}

std::string lossless_finding(const ClusterRanking& ranking, std::span<const CaseRecord> cases,
                             const StrategyVerdict& verdict) {
  return ClusterConclusion(ranking, cases, verdict).lossless();
}

std::string lossy_finding(const ClusterRanking& ranking, std::span<const CaseRecord> cases,
                          const StrategyVerdict& verdict) {
  return ClusterConclusion(ranking, cases, verdict).lossy();
}

void add_sentences(ClusterRanking& ranking, std::span<const CaseRecord> cases,
                   const StrategyVerdict& verdict) {
  const CaseRecord& first = cases[ranking.first_case];
  ranking.title = "Predicted ranking on " + cluster_name(first);
  if (first.set.compressor != "none") ranking.title += ", with " + first.set.compressor;
  ranking.baseline_name = "DDP's default";
  if (first.set.compressor != "none") ranking.baseline_name += " with " + first.set.compressor;
  ranking.assumed = assumed_text(ranking, cases);
  ranking.groups = entry_groups(ranking, cases);
  ranking.conclusion = ClusterConclusion(ranking, cases, verdict).sentences();
  ranking.notes = ranking_notes(ranking, cases, verdict.rows);
}

}  // namespace mergewise
