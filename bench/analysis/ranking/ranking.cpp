// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/ranking/ranking.hpp"

#include "bench/analysis/ranking/conclusion.hpp"
#include "bench/analysis/ranking/sweep_table.hpp"
#include "bench/analysis/ranking/verdict_text.hpp"
#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/measure/result/case_labels.hpp"
#include "bench/measure/result/trust.hpp"
#include "bench/measure/result/untimed.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

namespace mergewise {
namespace {

std::string milliseconds(Nanoseconds time) { return fmt::format("{:.1f}", time / 1e6); }

std::string signed_percent(double part) { return fmt::format("{:+.1f} %", part * 100); }

template <typename T, typename F>
std::string or_dash(const std::optional<T>& value, F format) {
  return value ? format(*value) : std::string("-");
}

std::string share(Nanoseconds part, Nanoseconds whole) {
  return whole > 0 ? fmt::format("{:.0f} %", part / whole * 100) : std::string("-");
}

// Returns the bytes that a rank sends in the ring, relative to those without compression. Returns 0
// if it sends nothing.
double relative_sent_bytes(const CompressionRecord& record) {
  const double dense = record.dense_copies * static_cast<double>(record.dense_bytes);
  return dense > 0 ? record.sent_bytes(static_cast<double>(record.planned_bytes)) / dense : 0;
}

// Adds the remarks that only GPU runs have.
void add_remarks(std::vector<std::string>& remarks, const CaseRecord& record) {
  if (const auto reasons = record.clocks.throttled_by(); !reasons.empty()) {
    remarks.push_back("clocks lowered by " + join(reasons, " and "));
  }
  if (!record.not_used.empty()) remarks.push_back(record.not_used);
  if (record.account && record.account->device.iteration_ns > 0) {
    const Overlap& device = record.account->device;
    remarks.push_back(share(device.hidden_ns(), device.busy_ns) + " hidden by the GPU's records");
  }
  if (record.account && !record.account->objection.empty()) {
    remarks.push_back(record.account->objection);
  }
  if (record.launches) {
    remarks.push_back(signed_percent(record.launches->graph_ns / record.launches->pieces_ns - 1) +
                      " time by graphs");
  }
}

std::vector<std::string> remarks_of(const CaseRecord& record) {
  std::vector<std::string> remarks = record.flags;
  add_remarks(remarks, record);
  if (const double sent = record.compression ? relative_sent_bytes(*record.compression) : 0;
      sent > 1) {
    remarks.push_back(fmt::format("sends more than none: {:.2f} times the bytes", sent));
  }
  if (record.status != CaseStatus::kOk) {
    remarks.push_back(fmt::format("{}: {}", name_of(record.status), record.reason));
  }
  return remarks;
}

// Returns the remarks of every case with times, if there are several.
std::vector<std::string> common_remarks(const std::vector<CaseRecord>& cases) {
  std::vector<std::string> common;
  std::size_t timed = 0;
  for (const CaseRecord& record : cases) {
    if (!is_timed(record)) continue;
    const std::vector<std::string> own = remarks_of(record);
    if (timed++ == 0) common = own;
    std::erase_if(common,
                  [&](const std::string& one) { return std::ranges::count(own, one) == 0; });
  }
  if (timed < 2) common.clear();
  return common;
}

// The remarks in `said` stand below the table.
std::vector<std::string> row_of(const CaseRecord& record, const std::vector<std::string>& said) {
  const auto hidden = [](const Breakdown& breakdown) {
    return share(breakdown.hidden_ns, breakdown.busy_ns);
  };
  std::vector<std::string> row{record.strategy, fmt::format("{}", record.plan.ends().size())};
  if (!record.summary) {
    row.insert(row.end(), {"-", "-", "-", "-", "-", "-",
                           fmt::format("{}: {}", name_of(record.status), record.reason)});
    return row;
  }
  const Summary& summary = *record.summary;
  row.push_back(median_text(summary));
  row.push_back(or_dash(record.compute_alone_ns,
                        [&](Nanoseconds alone) { return milliseconds(summary.median - alone); }));
  row.push_back(or_dash(record.breakdown, hidden));
  row.push_back(or_dash(record.predicted_ns, milliseconds));
  row.push_back(or_dash(record.predicted_ns, [&](Nanoseconds predicted) {
    return signed_percent(predicted / summary.median - 1);
  }));
  const auto gap = [&](Nanoseconds optimal) {
    const bool comparable = record.predicted_ns && optimal > 0;
    return comparable ? signed_percent(*record.predicted_ns / optimal - 1) : std::string("-");
  };
  row.push_back(or_dash(record.optimal_ns, gap));
  std::vector<std::string> remarks = remarks_of(record);
  for (const std::string& one : said) std::erase(remarks, one);
  row.push_back(join(remarks));
  return row;
}

double order_key(const CaseRecord& record) {
  return record.summary ? record.summary->median : std::numeric_limits<double>::infinity();
}

std::string time_table(std::vector<CaseRecord> set, std::vector<std::string> said) {
  std::erase_if(set, is_swept);
  std::stable_sort(set.begin(), set.end(), [](const CaseRecord& a, const CaseRecord& b) {
    return !sends_nothing(a.flags) && order_key(a) < order_key(b);
  });
  std::vector<std::vector<std::string>> rows;
  std::vector<std::string> own = common_remarks(set);
  for (const std::string& one : said) std::erase(own, one);
  said.insert(said.end(), own.begin(), own.end());
  const std::string below = own.empty() ? "" : "All of these cases: " + join(own) + "\n";
  for (const CaseRecord& record : set) rows.push_back(row_of(record, said));
  if (!set.empty() && sends_nothing(set[0].flags)) {
    for (std::vector<std::string>& row : rows) row.erase(row.begin() + 3, row.end() - 1);
    return format_table({"strategy", "buckets", "step [95 %]", "remarks"}, rows) + below;
  }
  return format_table({"strategy", "buckets", "step [95 %]", "cost of comm.", "hidden", "predicted",
                       "pred. error", "over optimum", "remarks"},
                      rows) +
         below;
}

std::string eager_note(const CaseRecord& record) {
  if (!record.compute || std::ranges::count(record.flags, kFasterThanEagerFlag) == 0) return "";
  return fmt::format(
      "Note: the compute takes {}, but about {} under eager PyTorch on this GPU, by the modeled "
      "layer times. The replay "
      "launches from C++ and has no optimizer, so a training may hide more communication and gain "
      "less.\n",
      human_time(record.compute_alone_ns.value_or(0)), human_time(record.compute->eager_ns));
}

std::string set_notes(const CaseRecord& record) {
  return (record.compute ? compute_text(*record.compute) + "\n" : "") + eager_note(record) +
         (sends_nothing(record.flags) ? fmt::format("Note: {}.\n", kOneRankText) : "");
}

std::string verification_table(const std::vector<CaseRecord>& set) {
  std::vector<std::vector<std::string>> rows;
  for (const CaseRecord& record : set) {
    const bool ok = record.status == CaseStatus::kOk;
    rows.push_back(
        {record.strategy,
         ok ? "verified" : fmt::format("{}: {}", name_of(record.status), record.reason)});
    if (is_swept(record)) rows.back()[0] += " " + record.sweep;
    if (!record.not_used.empty()) rows.back()[1] += "; " + record.not_used;
  }
  return format_table({"strategy", "sums"}, rows, 2);
}

}  // namespace

std::string ranking(const std::vector<CaseRecord>& cases) {
  std::string text;
  const std::vector<PlanComparison> comparisons = compare_plans(cases);
  const std::vector<std::string> common = common_remarks(cases);
  std::size_t begin = 0;
  while (begin < cases.size()) {
    std::size_t end = begin + 1;
    while (end < cases.size() && same_set(cases[begin], cases[end])) ++end;
    std::vector<CaseRecord> set(cases.begin() + static_cast<std::ptrdiff_t>(begin),
                                cases.begin() + static_cast<std::ptrdiff_t>(end));
    const std::vector<std::string> labels = labels_of(set);
    for (std::size_t i = 0; i < set.size(); ++i) set[i].strategy = labels[i];
    const auto untimed = why_untimed(set[0].flags);
    const std::string title = fmt::format(
        "{}, {}, compressor {}", workload_label(set[0]), counted(set[0].ranks, "rank"),
        set[0].compressor + (set[0].topology.empty() ? "" : ", " + set[0].topology + " exchange"));
    text +=
        fmt::format("{}{} ({})\n{}{}\n", table_doubts(cases, comparisons, begin, end), title,
                    untimed.value_or("times in ms"),
                    untimed ? verification_table(set) : time_table(set, common) + sweep_tables(set),
                    set_notes(set[0]));
    if (!set[0].findings.empty()) text += warning_lines(set[0].findings) + "\n";
    begin = end;
  }
  if (!common.empty()) text += "All cases: " + join(common) + "\n";
  return fit_to_terminal(text + plan_doubts(cases));
}

}  // namespace mergewise
