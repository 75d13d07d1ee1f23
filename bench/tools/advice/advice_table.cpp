// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/advice_table.hpp"

#include "bench/core/quantity.hpp"
#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/settings/step_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

class SettingsTableWriter {
 public:
  SettingsTableWriter(std::span<const Candidate> all, const TableContent& content,
                      const Training& training)
      : all_(all),
        content_(content),
        training_(training),
        has_memory_(!content.shown.empty() &&
                    (all[content.advised.value_or(content.shown.back())].shards() ||
                     std::ranges::any_of(content.shown, [&](std::size_t i) {
                       return all[i].peak &&
                              (all[i].checkpoints() || (i == content.baseline && all[i].shards()));
                     }))) {}

  AdviceTable write() {
    const Setting before = content_.baseline ? all_[*content_.baseline].setting : training_.current;
    const bool of_default = !content_.is_traced && is_default(before, training_);
    table_.header = in_columns(
        {"setting", "step", "communication", content_.is_traced ? "added memory" : "memory",
         of_default ? "against default" : "against yours", "", content_.work_unit});
    for (const std::size_t index : content_.shown) add_row(index);
    if (content_.accumulated) add_accumulated(*content_.accumulated);
    if (const auto least = limit()) {
      table_.rows.push_back(
          {std::nullopt, in_columns({"no communication", step_text(*least, all_[0].predicted), "",
                                     "", change_text(*least), "limit", throughput(*least)})});
    }
    return table_;
  }

 private:
  struct Cells {
    std::string name, step, communication, memory, change, remarks, throughput;
  };

  [[nodiscard]] std::vector<std::string> in_columns(const Cells& cells) const {
    std::vector<std::string> row{cells.name, cells.step};
    if (content_.work_per_step > 0) row.push_back(cells.throughput);
    if (!content_.is_traced || content_.compute_ns) row.push_back(cells.communication);
    if (has_memory_) row.push_back(cells.memory);
    row.insert(row.end(), {cells.change, cells.remarks});
    return row;
  }

  // The step without communication is the advised setting's, because checkpointing lengthens it.
  [[nodiscard]] std::optional<Nanoseconds> limit() const {
    if (!content_.compute_ns || !content_.advised) return content_.compute_ns;
    const Candidate& advised = all_[*content_.advised];
    return advised.compute_ns ? advised.compute_ns : content_.compute_ns;
  }

  [[nodiscard]] std::string change_text(Nanoseconds step) const {
    if (!content_.baseline) return "";
    return step_change_text(saving(step, all_[*content_.baseline].step_ns));
  }

  // A row of FSDP does not repeat what the rows above it say.
  [[nodiscard]] std::string name_text(std::size_t index) const {
    const Candidate& candidate = all_[index];
    if (content_.is_traced && index == content_.baseline)
      return candidate.shards() ? candidate_name(candidate, training_) + " (traced)"
                                : "the traced buckets";
    if (!candidate.shards() || table_.rows.empty() || is_default(candidate.setting, training_))
      return candidate_name(candidate, training_);
    const Candidate& above = all_[table_.rows.back().candidate.value()];
    Sharding uncompressed = candidate.sharding();
    uncompressed.compressor = "none";
    if (above.shards() && above.sharding() == uncompressed)
      return "the same with " + candidate.sharding().compressor;
    return all_[content_.shown[0]].shards()
               ? switches_text(switches_of(candidate.fsdp(), training_))
               : candidate_name(candidate, training_);
  }

  [[nodiscard]] std::string throughput(Nanoseconds step) const {
    return three_digits(1e9 * content_.work_per_step / step);
  }

  [[nodiscard]] Cells cells_of(const Candidate& candidate) const {
    Cells cells;
    cells.throughput = throughput(candidate.step_ns);
    cells.step = step_text(candidate.step_ns, candidate.predicted);
    if (const auto least = content_.compute_ns)
      cells.communication =
          fixed(
              100 * std::max(saving(candidate.compute_ns.value_or(*least), candidate.step_ns), 0.0),
              0) +
          " %";
    if (candidate.peak)
      cells.memory = (candidate.peak->lower_bound ? "> " : "") + gib_text(candidate.peak->needed());
    if (candidate.added_bytes)
      cells.memory = human_bytes(static_cast<Bytes>(*candidate.added_bytes));
    return cells;
  }

  // A row with another global batch compares the time per sample, and not the step.
  void add_accumulated(const Accumulated& more) {
    Cells cells = cells_of(more.step);
    cells.name = fmt::format("accumulation {}", more.times * training_.micro_batches);
    cells.throughput = throughput(more.step.step_ns / more.times);
    cells.change = change_text(more.step.step_ns / more.times);
    cells.remarks = "per sample";
    table_.rows.push_back({std::nullopt, in_columns(cells)});
  }

  void add_row(std::size_t index) {
    if (std::ranges::contains(table_.rows, std::optional(index), &AdviceRow::candidate)) return;
    const Candidate& candidate = all_[index];
    Cells cells = cells_of(candidate);
    cells.name = name_text(index);
    if (index != content_.baseline) cells.change = change_text(candidate.step_ns);
    std::vector<std::string> remarks;
    // The user's present setting of FSDP is not marked as lossy advice, because it changes nothing.
    const bool stays = index == content_.baseline && index == content_.advised &&
                       candidate.shards() && !content_.is_traced && !training_.assumes_sharding;
    if (candidate.lossy() && !stays) remarks.emplace_back("lossy");
    if (candidate.defers()) remarks.emplace_back("experimental");
    if (!candidate.fits)
      remarks.emplace_back(candidate.peak && !candidate.peak->exceeds_gpu() ? "too tight"
                                                                            : "too large");
    if (!candidate.doubts.empty()) remarks.emplace_back("unsure");
    if (index == content_.advised) remarks.emplace_back(stays ? "keep" : "advised");
    cells.remarks = join(remarks);
    table_.rows.push_back({index, in_columns(cells)});
  }

  std::span<const Candidate> all_;
  const TableContent& content_;
  const Training& training_;
  bool has_memory_;
  AdviceTable table_;
};

}  // namespace

AdviceTable advice_table(std::span<const Candidate> candidates, const TableContent& content,
                         const Training& training) {
  return SettingsTableWriter(candidates, content, training).write();
}

std::string advice_table_text(const AdviceTable& table) {
  std::vector<std::vector<std::string>> rows;
  for (const AdviceRow& row : table.rows) rows.push_back(row.cells);
  // A narrow terminal would split a table with the throughput or the memory.
  constexpr std::size_t kUsualColumns = 5;
  constexpr std::size_t kWideTerminal = 100;
  std::vector<std::string> header = table.header;
  if (header.size() > kUsualColumns && output_columns() < kWideTerminal)
    std::ranges::replace(header, std::string("communication"), std::string("comm."));
  return format_table(header, rows);
}

std::string step_change_text(double saved) {
  return (saved <= -0.0005 ? "+" : "") + percent_text(-saved);
}

double saving(Nanoseconds step, Nanoseconds baseline) {
  return baseline > 0 ? 1 - step / baseline : 0;
}

}  // namespace mergewise
