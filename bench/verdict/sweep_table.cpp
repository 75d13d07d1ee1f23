// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/sweep_table.hpp"

#include "bench/core/table.hpp"
#include "bench/core/text.hpp"
#include "bench/plan/messages.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/comparisons.hpp"
#include "bench/result/trust.hpp"
#include "bench/verdict/places.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <span>

namespace mergewise {
namespace {

using SweptRecords = std::vector<const CaseRecord*>;

std::vector<std::string> setting_row(const CaseRecord& record, bool sends) {
  std::vector<std::string> row{record.choice.sweep, "-"};
  if (record.recorded.compute_slowdown_ns && record.compute_alone_ns > 0) {
    row[1] = change_text(*record.recorded.compute_slowdown_ns / *record.compute_alone_ns);
  }
  if (sends) {
    const auto& summary = record.timed.summary;
    row.push_back(record.recorded.breakdown
                      ? fmt::format("{:.2f}", record.recorded.breakdown->busy_ns / 1e6)
                      : "-");
    row.push_back(summary ? median_text(*summary, 2) : "-");
  }
  return row;
}

// The settings get their places by the rule for strategies.
std::string best_total(const SweptRecords& records) {
  struct Row : RankedStrategy {
    const CaseRecord* record;
  };
  std::vector<Row> rows;
  for (const CaseRecord* record : records) {
    if (is_timed(*record) && record->outcome.not_used.empty())
      rows.push_back({{record->choice.sweep}, record});
  }
  std::ranges::stable_sort(rows, {},
                           [](const Row& row) { return row.record->timed.summary->median; });
  const Standing standing = assign_places(rows, [](const Row& later, const Row& earlier) {
    return compare_cases(*later.record, *earlier.record).ordering;
  });
  if (standing > Standing::kTooFewSamples)
    return "Too few settings were measured to name a best one.";
  if (standing == Standing::kTooFewSamples)
    return "There are too few samples to name a best setting.";
  std::vector<std::string> tied;
  for (const Row& row : std::span(rows).subspan(1)) {
    if (row.leads) tied.push_back(row.label);
  }
  return fmt::format("Best total: {}{}.", rows[0].label,
                     tied.empty() ? "" : "; it cannot be told from " + join(tied));
}

std::string sweep_table(const SweptRecords& records, const std::string& label) {
  const CaseRecord& first = *records.front();
  const bool sends = first.job.running_ranks > 1;
  std::vector<std::string> head{"setting", "compute slowdown"};
  if (sends) head.insert(head.end(), {"transfer", "step [95 %]"});
  std::vector<std::vector<std::string>> rows;
  std::string remarks;
  for (const CaseRecord* record : records) {
    rows.push_back(setting_row(*record, sends));
    if (!record->outcome.reason.empty()) {
      remarks += fmt::format("{}: {}: {}\n", record->choice.sweep, name_of(record->outcome.status),
                             record->outcome.reason);
    }
    if (record->timed.link && record->timed.link->overran > 0) {
      remarks +=
          fmt::format("{}: {} of {} collectives were slower than the link\n", record->choice.sweep,
                      record->timed.link->overran, record->timed.link->collectives);
    }
    if (record->outcome.flags.has(Flag::kUnstable)) {
      remarks += record->choice.sweep + ": warm-up never settled\n";
    }
    if (record->outcome.flags.has(Flag::kDrift))
      remarks += record->choice.sweep + ": its time drifted\n";
    if (!record->outcome.not_used.empty())
      remarks += record->choice.sweep + ": " + record->outcome.not_used + "\n";
  }
  return fmt::format("\nWhat overlap costs with {}, {}\n{}{}{}", label,
                     counted(bucket_count(first.planned.plan), "bucket"), format_table(head, rows),
                     remarks,
                     sends ? "" : "One GPU sends nothing, so no setting is named the best.\n");
}

// Returns the cases of the strategy of set[index], if that is the unchanged one of a sweep.
CaseList sweep_of(std::span<const CaseRecord> set, std::size_t index) {
  CaseList sweep;
  for (std::size_t i = 0; i < set.size() && set[index].choice.sweep == kUnswept; ++i) {
    if (set[i].choice.strategy == set[index].choice.strategy &&
        set[i].choice.options == set[index].choice.options)
      sweep.push_back(i);
  }
  if (sweep.size() == 1) sweep.clear();
  return sweep;
}

SweptRecords records_of(std::span<const CaseRecord> cases, const CaseList& sweep) {
  SweptRecords records;
  for (const std::size_t index : sweep) records.push_back(&cases[index]);
  return records;
}

}  // namespace

std::string sweep_tables(std::span<const CaseRecord> set, std::span<const CaseRow> rows) {
  std::string text;
  for (std::size_t i = 0; i < set.size(); ++i) {
    if (const CaseList sweep = sweep_of(set, i); !sweep.empty())
      text += sweep_table(records_of(set, sweep), rows[i].label);
  }
  return text;
}

std::vector<CaseList> nccl_sweeps(std::span<const CaseRecord> cases,
                                  const StrategyVerdict& verdict) {
  std::vector<CaseList> sweeps;
  for (const JobRanking& ranking : verdict.rankings) {
    const std::size_t begin = ranking.cases.front();
    for (std::size_t i = 0; i < ranking.cases.size(); ++i) {
      CaseList sweep = sweep_of(cases.subspan(begin, ranking.cases.size()), i);
      for (std::size_t& index : sweep) index += begin;
      if (!sweep.empty()) sweeps.push_back(std::move(sweep));
    }
  }
  return sweeps;
}

std::string best_setting_text(std::span<const CaseRecord> cases, const CaseList& sweep) {
  return best_total(records_of(cases, sweep));
}

}  // namespace mergewise
