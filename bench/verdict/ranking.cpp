// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/ranking.hpp"

#include "bench/analysis/advice/result_advice.hpp"
#include "bench/verdict/conclusion.hpp"
#include "bench/verdict/sweep_table.hpp"
#include "bench/verdict/verdict_text.hpp"
#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/trust.hpp"
#include "bench/result/untimed.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <limits>

namespace mergewise {
namespace {

std::string milliseconds(Nanoseconds time) { return fixed(time / 1e6, 1); }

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
    remarks.push_back(percent_text(device.hidden_ns() / device.busy_ns, 0) +
                      " hidden by the GPU's records");
  }
  if (record.account && !record.account->objection.empty()) {
    remarks.push_back(record.account->objection);
  }
  if (record.launches) {
    remarks.push_back(change_text(record.launches->graph_ns / record.launches->pieces_ns - 1) +
                      " time by graphs");
  }
}

std::vector<std::string> remarks_of(const CaseRecord& record) {
  std::vector<std::string> remarks = record.flags;
  if (record.updates_by_bucket) remarks.emplace_back(kNotForDdp);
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

// A column of figures. Only cases with a summary are asked for a cell.
struct TimeColumn {
  const char* header;
  std::function<std::string(const CaseRecord&, Nanoseconds step)> cell;
};

std::vector<TimeColumn> time_columns(const std::vector<CaseRecord>& job) {
  std::vector<TimeColumn> columns{{"step [95 %]", [](const CaseRecord& one, Nanoseconds) {
                                     return median_text(*one.summary);
                                   }}};
  if (sends_nothing(job[0].flags)) return columns;
  const CaseRecord* ddp = nullptr;
  for (const CaseRecord& one : job) {
    if (is_timed(one) && is_default_ddp(one) && (ddp == nullptr || one.compressor == "none"))
      ddp = &one;
  }
  if (ddp != nullptr) {
    columns.push_back({"vs DDP", [ddp](const CaseRecord& one, Nanoseconds step) {
                         return &one == ddp ? "baseline"
                                            : change_text(step / ddp->summary->median - 1);
                       }});
  }
  columns.push_back({"cost of comm.", [](const CaseRecord& one, Nanoseconds step) {
                       return one.compute_alone_ns ? milliseconds(step - *one.compute_alone_ns)
                                                   : "-";
                     }});
  columns.push_back(
      {"hidden", [](const CaseRecord& one, Nanoseconds) {
         return one.breakdown ? percent_text(one.breakdown->hidden_ns / one.breakdown->busy_ns, 0)
                              : "-";
       }});
  columns.push_back({"predicted", [](const CaseRecord& one, Nanoseconds) {
                       return one.predicted_ns ? milliseconds(*one.predicted_ns) : "-";
                     }});
  columns.push_back({"pred. error", [](const CaseRecord& one, Nanoseconds step) {
                       return one.predicted_ns ? change_text(*one.predicted_ns / step - 1) : "-";
                     }});
  // With rows for both, this column would give the gain of `optimal` over DDP a second figure.
  if (ddp == nullptr || std::ranges::count(job, "optimal", &CaseRecord::strategy) == 0) {
    columns.push_back({"over optimum", [](const CaseRecord& one, Nanoseconds) {
                         return one.predicted_ns && one.optimal_ns > 0
                                    ? change_text(*one.predicted_ns / *one.optimal_ns - 1)
                                    : "-";
                       }});
  }
  return columns;
}

double order_key(const CaseRecord& record) {
  return record.summary ? record.summary->median : std::numeric_limits<double>::infinity();
}

bool has_one_compressor(const std::vector<CaseRecord>& job) {
  return job.front().compressor == job.back().compressor;
}

// The remarks in `said` stand below all tables.
std::string time_table(std::vector<CaseRecord> job, std::vector<std::string> said) {
  std::erase_if(job, is_swept);
  if (job.empty()) return "";
  std::vector<std::string> own = common_remarks(job);
  for (const std::string& one : said) std::erase(own, one);
  said.insert(said.end(), own.begin(), own.end());
  const std::vector<TimeColumn> columns = time_columns(job);
  std::vector<std::vector<std::string>> rows;
  for (const CaseRecord& record : job) {
    std::vector<std::string>& row = rows.emplace_back(1, record.strategy);
    if (!has_one_compressor(job)) row.push_back(record.compressor);
    row.push_back(std::to_string(record.plan.ends().size()));
    for (const TimeColumn& column : columns)
      row.push_back(record.summary ? column.cell(record, record.summary->median) : "-");
    std::vector<std::string> remarks = remarks_of(record);
    for (const std::string& one : said) std::erase(remarks, one);
    row.push_back(record.summary ? join(remarks)
                                 : fmt::format("{}: {}", name_of(record.status), record.reason));
  }
  std::vector<std::string> header{"strategy"};
  if (!has_one_compressor(job)) header.emplace_back("compressor");
  header.emplace_back("buckets");
  for (const TimeColumn& column : columns) header.emplace_back(column.header);
  header.emplace_back("remarks");
  return format_table(header, rows, has_one_compressor(job) ? 1 : 2) +
         (own.empty() ? "" : "All of these cases: " + join(own) + "\n");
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

std::string host_note(const std::vector<CaseRecord>& job) {
  const auto bound = std::ranges::find_if(job, [](const CaseRecord& record) {
    return std::ranges::count(record.flags, kHostBoundFlag) > 0;
  });
  if (bound == job.end() || !bound->enqueue_ns || why_untimed(bound->flags)) return "";
  return fmt::format(
      "Note: in the cases marked {}, the GPU waited for its host, which needs {} to enqueue a step "
      "of {}. "
      "Use a larger batch or `graphs: true`, and give each rank two CPUs.\n",
      kHostBoundFlag, human_time(*bound->enqueue_ns), bound->strategy);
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

// Returns a job's table, with the notes on its sets below. The cases' strategies are their labels.
std::string job_text(std::vector<CaseRecord> job, const std::vector<std::string>& said) {
  const auto untimed = why_untimed(job[0].flags);
  std::string title = workload_label(job[0]) + ", " + counted(job[0].ranks, "rank");
  if (is_skipped(job[0].ratio_fit)) return fmt::format("{}\nSkipped: {}.\n", title, job[0].reason);
  if (has_one_compressor(job)) {
    title += ", compressor " + job[0].compressor;
    if (!job[0].topology.empty()) title += ", " + job[0].topology + " exchange";
  }
  std::vector<std::string> notes{untimed ? "" : bound_line(job), set_notes(job[0]), host_note(job)};
  for (auto begin = job.begin(); begin != job.end();) {
    const auto end = std::find_if(begin, job.end(),
                                  [&](const CaseRecord& one) { return !same_set(one, *begin); });
    if (!has_one_compressor(job) && !begin->topology.empty())
      notes.push_back(
          fmt::format("{} used the {} exchange.\n", begin->compressor, begin->topology));
    for (const Finding& finding : begin->findings) {
      const std::string warning = warning_lines({finding});
      if (std::ranges::count(notes, warning) == 0) notes.push_back(warning);
    }
    if (!untimed) notes.push_back(sweep_tables({begin, end}));
    if (!untimed && !sends_nothing(begin->flags))
      std::ranges::stable_sort(begin, end, {}, order_key);
    begin = end;
  }
  return fmt::format("{} ({}){}\n{}{}", title, untimed.value_or("times in ms"),
                     actual_ratio_text(job[0]),
                     untimed ? verification_table(job) : time_table(job, said), join(notes, ""));
}

}  // namespace

std::string ranking(const std::vector<CaseRecord>& cases) {
  std::string text;
  const std::vector<PlanComparison> comparisons = compare_plans(cases);
  const std::vector<std::string> common = common_remarks(cases);
  const std::vector<std::string> labels = strategy_labels(cases);
  for (std::size_t begin = 0, end = 0; begin < cases.size(); begin = end) {
    // The tables of a sweep or of a verification have no column for the compressor.
    const bool by_set = why_untimed(cases[begin].flags) || !cases[begin].sweep.empty();
    std::vector<CaseRecord> job;
    for (; end < cases.size() && (by_set ? same_set : same_job)(cases[begin], cases[end]); ++end)
      job.emplace_back(cases[end]).strategy = labels[end];
    if (begin > 0) text += "\n";
    text += table_doubts(cases, comparisons, begin, end) + job_text(std::move(job), common);
  }
  if (!common.empty()) text += "All cases: " + join(common) + "\n";
  if (std::ranges::any_of(cases, is_timed)) text += not_for_ddp_note(cases);
  return fit_to_terminal(text + plan_doubts(cases));
}

}  // namespace mergewise
