// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/conclusion_table.hpp"

#include "bench/core/table.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

std::string step_and_hidden(const CaseRecord& record, bool leads) {
  const auto& breakdown = record.breakdown;
  return fmt::format(
      "{}{:.1f} {:>7}", leads ? "*" : "", record.summary.value().median / 1e6,
      breakdown && breakdown->busy_ns > 0
          ? fmt::format("({:.0f} %)", 100 * breakdown->hidden_ns / breakdown->busy_ns)
          : "(-)");
}

}  // namespace

std::string job_name(std::span<const CaseRecord> cases, const CaseRecord& record) {
  bool batches = false;
  bool ranks = false;
  for (const CaseRecord& other : cases) {
    batches = batches || (other.workload == record.workload && other.batch != record.batch &&
                          requested_ratio(other.ratio_fit) == requested_ratio(record.ratio_fit));
    ranks = ranks || other.ranks != record.ranks;
  }
  return record.workload + (batches ? fmt::format(" at batch {}", record.batch) : "") +
         (record.ratio_fit ? fmt::format(" at ratio {}", record.ratio_fit->requested) : "") +
         (ranks ? " with " + counted(record.ranks, "rank") : "");
}

std::string compressor_phrase(const std::string& compressor) {
  return compressor == "none" ? "Without compression" : "With " + compressor;
}

std::string conclusion_table(std::span<const CaseRecord> cases,
                             const CompressorConclusion& conclusion) {
  const std::vector<std::string> labels = strategy_labels(cases);
  std::vector<std::string> header{"strategy"};
  std::vector<std::vector<std::string>> rows;
  for (const JobConclusion& job : conclusion.jobs) {
    for (const std::size_t i : job.cases) {
      auto row =
          std::ranges::find_if(rows, [&](const auto& cells) { return cells[0] == labels[i]; });
      if (row == rows.end()) row = rows.emplace(row, conclusion.jobs.size() + 1, "-");
      row->front() = labels[i];
      const bool leads =
          job.standing < Standing::kTooFewSamples && std::ranges::count(job.leaders, i) > 0;
      row->at(header.size()) = step_and_hidden(cases[i], leads);
    }
    header.push_back(job_name(cases, cases[job.cases[0]]));
  }
  return wrapped_line(compressor_phrase(conclusion.compressor) +
                      ": step in ms (hidden communication); * fastest, or not measurably slower") +
         format_table(header, rows);
}

}  // namespace mergewise
