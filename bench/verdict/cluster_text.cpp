// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/cluster_text.hpp"

#include "bench/core/quantity.hpp"
#include "bench/core/table.hpp"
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

std::string cluster_title(const CaseRecord& record) {
  std::string text = fmt::format("Predicted ranking on {}", counted(record.ranks, "rank"));
  if (!record.accelerator.empty()) text += " of " + record.accelerator;
  text += ", " + record.cluster;
  if (record.gbps > 0 && !record.one_node) text += fmt::format(" at {:.6g} Gbit/s", record.gbps);
  if (record.compressor != "none") text += ", with " + record.compressor;
  return text + requested_ratio_text(record.ratio_fit);
}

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

std::string cluster_jobs_table(const ClusterRanking& ranking, std::span<const CaseRecord> cases) {
  std::vector<std::vector<std::string>> rows;
  for (const std::size_t index : ranking.baselines) {
    const CaseRecord& job = cases[index];
    rows.push_back({job.workload, std::to_string(job.batch),
                    job.comm_ratio ? ratio_text(*job.comm_ratio) : "-",
                    human_time(job.predicted_ns.value())});
  }
  return format_table({"model", "batch", "ratio", "step of DDP's default"}, rows);
}

std::string cluster_scores_table(const ClusterRanking& ranking, std::span<const CaseRecord> cases,
                                 const StrategyVerdict& verdict) {
  std::vector<std::vector<std::string>> rows;
  for (const ClusterEntry& entry : ranking.entries) {
    const auto cell = [&](double change) {
      return entry.place && entry.cases == ranking.baselines ? "baseline" : change_text(change);
    };
    const std::size_t first = entry.cases.front();
    std::string remark = needs_remark(entry.needs, cases[first], verdict.rows[first]);
    if (entry.kind == ClusterEntry::Kind::kLossy) remark = "lossy";
    if (entry.kind == ClusterEntry::Kind::kNeedsMixedPrecision) remark = "needs mixed precision";
    rows.push_back({entry.label, entry.place ? std::to_string(*entry.place) : "-",
                    cell(entry.score.with_slowdown), cell(entry.score.without_slowdown), remark});
  }
  return format_table({"strategy", "place", "with slowdown", "without", "remarks"}, rows, 1,
                      LastColumn::kRemarks);
}

}  // namespace

void add_sentences(ClusterRanking& ranking, std::span<const CaseRecord> cases,
                   const StrategyVerdict& verdict) {
  ranking.title = cluster_title(cases[ranking.first_case]);
  ranking.conclusion = ClusterConclusion(ranking).sentences();
  ranking.notes = left_out_notes(ranking, cases, verdict.rows);
}

std::string cluster_tables(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  if (verdict.clusters.empty()) return "";
  const bool of_compressed = !counted_compressor(cases.front().ratio_fit).empty();
  std::string text = wrapped_line(fmt::format(
      "Simulated, nothing was run. The ratio is the time to send all {} gradients at once, divided "
      "by the backward pass. "
      "A score is the change of the step against DDP's default, as a geometric mean over the "
      "models. "
      "It is given with and without the assumed slowdown of compute by overlapped communication.",
      of_compressed ? "compressed" : "uncompressed"));
  for (const ClusterRanking& ranking : verdict.clusters) {
    text += "\n" + wrapped_line(ranking.title);
    if (!ranking.entries.empty())
      text +=
          cluster_jobs_table(ranking, cases) + "\n" + cluster_scores_table(ranking, cases, verdict);
    for (const std::string& note : ranking.notes) text += wrapped_line(note);
    text += "\n";
    for (const std::string& sentence : ranking.conclusion) text += wrapped_line(sentence);
  }
  return text + "\n";
}

}  // namespace mergewise
