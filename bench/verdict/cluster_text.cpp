// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/cluster_text.hpp"

#include "bench/core/quantity.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/memory_flags.hpp"
#include "bench/verdict/cluster_rankings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace mergewise {
namespace {

using ClusterEntries = std::vector<ClusterEntry>;

std::string why_unusable(const CaseRecord& record) {
  if (lacks_its_gather(record)) return "its time leaves out the all-gather of the parameters";
  if (!exceeds_memory(record) || !record.memory)
    return record.reason.empty() ? "it has no time under one of the assumptions" : record.reason;
  return fmt::format("at batch {} it needs {}, and the GPU has {}, so try a smaller --batch",
                     record.batch, gib_text(record.memory->needed()),
                     gib_text(static_cast<double>(record.memory->available.value_or(0))));
}

std::vector<std::string> left_out_notes(const ClusterRanking& ranking,
                                        std::span<const CaseRecord> cases,
                                        std::span<const CaseRow> rows) {
  std::map<std::string, std::vector<std::string>> by_reason;
  for (const std::size_t index : ranking.left_out_jobs)
    by_reason[why_unusable(cases[index])].push_back(cases[index].workload);
  for (const std::size_t index : ranking.left_out_strategies)
    by_reason[why_unusable(cases[index])].push_back("`" + rows[index].label + "`");
  std::vector<std::string> notes;
  for (const auto& [reason, names] : by_reason)
    notes.push_back(fmt::format("The ranking leaves out {}: {}.", join_with_and(names), reason));
  return notes;
}

class ClusterConclusion {
 public:
  explicit ClusterConclusion(const ClusterRanking& ranking) : ranking_(ranking) {}

  [[nodiscard]] std::vector<std::string> sentences() const {
    if (ranking_.entries.empty()) return {"No job could be ranked."};
    std::vector<std::string> all{lead(), weights(), for_ddp(), hook()};
    std::erase(all, "");
    return all;
  }

  [[nodiscard]] std::string leaders() const {
    if (ranking_.entries.empty()) return sentences().front();
    const std::string within_ddp = for_ddp();
    return lead() + (within_ddp.empty() ? "" : " " + within_ddp);
  }

 private:
  using Outcome = ClusterRanking::Outcome;

  template <typename Predicate>
  [[nodiscard]] ClusterEntries leaders_among(const Predicate& accepts) const {
    ClusterEntries entries = ranking_.entries;
    std::erase_if(entries,
                  [&](const ClusterEntry& entry) { return !entry.place || !accepts(entry); });
    std::ranges::stable_sort(entries, {},
                             [](const ClusterEntry& entry) { return entry.score.with_slowdown; });
    return leading_group(entries);
  }

  [[nodiscard]] bool is_baseline(const ClusterEntry& entry) const {
    return entry.cases == ranking_.baselines;
  }
  [[nodiscard]] bool has_gains() const {
    return ranking_.outcome == Outcome::kWinner || ranking_.outcome == Outcome::kLeadingGroup;
  }

  [[nodiscard]] std::string name(const ClusterEntry& entry) const {
    return is_baseline(entry) ? "DDP's default" : "`" + entry.label + "`";
  }

  [[nodiscard]] static std::string scores(const ClusterEntry& entry) {
    return fmt::format("{} with the slowdown and {} without",
                       change_text(entry.score.with_slowdown),
                       change_text(entry.score.without_slowdown));
  }

  [[nodiscard]] std::string best_of(const ClusterEntries& group) const {
    std::string text = name(group.front());
    if (!is_baseline(group.front())) text += ", at " + scores(group.front());
    if (group.size() == 1) return text;
    return text + fmt::format(" ({} within {:.0f} points)", counted(std::ssize(group) - 1, "other"),
                              100 * kCertainLead);
  }

  [[nodiscard]] std::string lead() const {
    constexpr std::size_t kMaxNamed = 6;
    const ClusterEntry& first = ranking_.entries.front();
    if (ranking_.outcome == Outcome::kUnranked)
      return "No other strategy was ranked against DDP's default.";
    if (ranking_.outcome == Outcome::kHardlyMatters) {
      return fmt::format(
          "Merging hardly matters on this cluster: no ranked strategy gains {:.0f} % over DDP's "
          "default.",
          100 * kNotableGain);
    }
    if (ranking_.outcome == Outcome::kWinner)
      return fmt::format("{} is predicted to be the fastest, at {}.", name(first), scores(first));
    std::vector<std::string> names;
    for (const ClusterEntry& entry : ranking_.entries) {
      if (entry.place == 1U) names.push_back(name(entry));
    }
    return fmt::format(
        "No strategy leads by {:.0f} points under both assumptions. The leading group is {}.",
        100 * kCertainLead, join_with_and(names, kMaxNamed));
  }

  [[nodiscard]] std::string weights() const {
    const auto half = std::ranges::find_if(ranking_.entries, &ClusterEntry::half_weights);
    if (half == ranking_.entries.end()) return "";
    if (!half->place)
      return "16-bit weights need mixed precision. These layers compute in 32 bits, so those "
             "entries have no place.";
    std::string text = "16-bit weights need mixed precision.";
    if (!has_gains()) return text;
    const auto full = leaders_among([](const ClusterEntry& entry) { return !entry.half_weights; });
    return text + fmt::format(" The fastest that sends only fp32 is {}.", best_of(full));
  }

  [[nodiscard]] std::string for_ddp() const {
    const auto suits_ddp = [](const ClusterEntry& entry) { return entry.needs == PlanNeeds::kDdp; };
    const ClusterEntries group = leaders_among(suits_ddp);
    if (!has_gains() || suits_ddp(ranking_.entries.front()) || group.empty() ||
        is_baseline(group.front()))
      return "";
    return fmt::format("The fastest that DDP can follow is {}.", best_of(group));
  }

  [[nodiscard]] std::string hook() const {
    const ClusterEntry& last = ranking_.entries.back();
    if (last.kind != ClusterEntry::Kind::kLossy) return "";
    return fmt::format(
        "DDP with only PyTorch's 16-bit hook is at {}. It is lossy, and has no place.",
        scores(last));
  }

  const ClusterRanking& ranking_;
};

}  // namespace

std::string cluster_name(const CaseRecord& record) {
  std::string text = counted(record.ranks, "rank");
  if (!record.accelerator.empty()) text += " of " + record.accelerator;
  text += ", " + record.cluster;
  if (record.gbps > 0 && !record.one_node) text += fmt::format(" at {:.6g} Gbit/s", record.gbps);
  if (record.compressor != "none") text += ", with " + record.compressor;
  return text + requested_ratio_text(record.ratio_fit);
}

std::string leaders_text(const ClusterRanking& ranking) {
  return ClusterConclusion(ranking).leaders();
}

void add_sentences(ClusterRanking& ranking, std::span<const CaseRecord> cases,
                   const StrategyVerdict& verdict) {
  ranking.title = "Predicted ranking on " + cluster_name(cases[ranking.first_case]);
  ranking.conclusion = ClusterConclusion(ranking).sentences();
  ranking.notes = left_out_notes(ranking, cases, verdict.rows);
}

}  // namespace mergewise
