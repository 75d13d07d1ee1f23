// SPDX-License-Identifier: Apache-2.0
// Formats the diagnoses of a result's cases for the terminal.
#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/diagnose/case_diagnosis.hpp"
#include "bench/diagnose/causes.hpp"
#include "bench/result/case_labels.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

constexpr std::size_t kMaxListedBuckets = 40;
constexpr const char* kDiagnosisHeading =
    "Exposed time (share of the step), its buckets and its largest cause, and what would help";

std::string indented_line(const std::string& text) {
  const std::size_t room = output_columns() - 4;
  return "    " + join(wrap_words(text, room, room), "\n    ") + "\n";
}

struct NamedCase {
  std::string label;
  const CaseRecord* record;

  [[nodiscard]] const nlohmann::json& at(const char* key) const {
    return record->diagnosis->at(key);
  }
  [[nodiscard]] std::string remedy() const { return at("remedy").at("text"); }
  /// `advice` is the remedy, or the mark of its footnote.
  [[nodiscard]] std::string line(const std::string& advice) const {
    const std::string found = label + ": " + at("text").get<std::string>();
    if (advice != remedy() || found.size() + advice.size() < output_columns()) {
      return wrapped_line(found + " " + advice);
    }
    return wrapped_line(found) + indented_line(advice);
  }
  /// The proposed buckets, why they are compressed, and the alternative, as indented lines.
  [[nodiscard]] std::string details() const {
    const nlohmann::json& groups = at("remedy").at("groups");
    std::vector<std::string> sentences;
    if (!groups.is_null() && groups.size() <= kMaxListedBuckets) {
      sentences.push_back(fmt::format("The plan is `groups: [{}]`.",
                                      fmt::join(groups.get<std::vector<std::size_t>>(), ", ")));
    }
    if (!at("remedy").at("reason").is_null()) sentences.push_back(at("remedy").at("reason"));
    if (!at("alternative").is_null()) sentences.push_back(at("alternative").at("text"));
    return sentences.empty() ? "" : indented_line(join(sentences, " "));
  }
};

// The diagnosed cases of each table, the fastest first as in the table.
std::vector<std::vector<NamedCase>> diagnosed_sets(std::span<const CaseRecord> cases,
                                                   std::span<const CaseRow> rows) {
  const auto time = [](const NamedCase& named) {
    return named.record->timed.summary ? named.record->timed.summary->median
                                       : named.at("step_ns").get<double>();
  };
  std::vector<std::vector<NamedCase>> sets;
  for (std::size_t begin = 0, end = 0; begin < cases.size(); begin = end) {
    while (end < cases.size() && cases[end].set.profile == cases[begin].set.profile) ++end;
    std::vector<NamedCase> set;
    for (std::size_t i = begin; i < end; ++i) {
      if (cases[i].diagnosis->is_null()) continue;
      set.push_back(
          {rows[i].label + (is_swept(cases[i]) ? " " + cases[i].choice.sweep : ""), &cases[i]});
    }
    std::ranges::stable_sort(
        set, [&](const NamedCase& a, const NamedCase& b) { return time(a) < time(b); });
    if (!set.empty()) sets.push_back(std::move(set));
  }
  return sets;
}

std::string setting_line(const CaseRecord& record) {
  return wrapped_line(
      fmt::format("{}, compressor {}", setting_label(record), record.set.compressor));
}

std::string causes_table(const std::vector<NamedCase>& set) {
  const auto milliseconds = [](const nlohmann::json& ns) {
    return fixed(ns.get<double>() / 1e6, 2);
  };
  std::vector<std::string> header{"strategy", "step", "exposed", "stalled"};
  std::vector<std::vector<std::string>> rows;
  rows.reserve(set.size());
  for (const NamedCase& named : set) {
    rows.push_back({named.label, milliseconds(named.at("step_ns")),
                    milliseconds(named.at("exposed_ns")), milliseconds(named.at("stalled_ns"))});
  }
  for (const Cause cause : kCauses) {
    const auto occurs = [&](const NamedCase& named) {
      return named.at("causes_ns").at(name_of(cause)) > 0;
    };
    if (std::ranges::none_of(set, occurs)) continue;
    header.emplace_back(words_for(cause));
    for (std::size_t i = 0; i < set.size(); ++i) {
      rows[i].push_back(milliseconds(set[i].at("causes_ns").at(name_of(cause))));
    }
  }
  return format_table(header, rows);
}

// Counts the remedies in a sentence without its full stop. Returns "" if no case has a diagnosis.
std::string remedy_counts(std::span<const CaseRecord> cases) {
  std::int64_t all = 0;
  std::int64_t by_buckets = 0;
  std::int64_t by_compressor = 0;
  for (const CaseRecord& record : cases) {
    if (record.diagnosis->is_null()) continue;
    const nlohmann::json& remedy = record.diagnosis->at("remedy");
    ++all;
    if (remedy.at("kind") == "none") continue;
    ++(remedy.at("compressor") == record.set.compressor ? by_buckets : by_compressor);
  }
  if (all == 0) return "";
  return fmt::format(
      "Other buckets would gain 2 % or more in {} of {}{}", by_buckets, counted(all, "case"),
      by_compressor > 0 ? fmt::format(", another compressor in {}", by_compressor) : "");
}

}  // namespace

std::string diagnosis_tables(std::span<const CaseRecord> cases, std::span<const CaseRow> rows) {
  std::string text;
  for (const auto& set : diagnosed_sets(cases, rows)) {
    const bool measured = set.front().at("measured");
    text += fmt::format(
        "{}{}, in ms. The causes add up to the stalled time, in which no layer runs.\n{}\n{}:\n",
        setting_line(*set.front().record),
        measured ? "One measured step of rank 0" : "One simulated step", causes_table(set),
        kDiagnosisHeading);
    std::vector<std::string> advice;
    advice.reserve(set.size());
    for (const NamedCase& named : set) advice.push_back(named.remedy());
    const std::string footnotes = extract_footnotes(advice);
    for (std::size_t i = 0; i < set.size(); ++i) text += set[i].line(advice[i]) + set[i].details();
    text += footnotes + "\n";
  }
  if (text.empty()) return "";
  return text + wrapped_line(remedy_counts(cases) + ".");
}

}  // namespace mergewise
