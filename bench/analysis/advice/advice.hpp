// SPDX-License-Identifier: Apache-2.0
// Puts the choice among the settings of one job into words. A result stores these words, and the
// terminal and the page only lay them out. docs/advice.md has the rule.
#pragma once

#include "bench/analysis/advice/bucket_caps.hpp"
#include "bench/analysis/advice/choice.hpp"

#include <nlohmann/json_fwd.hpp>

#include <optional>
#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// Follows every mention of int4. docs/results.md has the experiment.
inline constexpr const char* kInt4Warning =
    "int4 is not advised: with Adam and one unscaled column, it doubled the loss.";

/// One model on one cluster with one number of ranks, and the settings that it could have.
struct Question {
  std::string title;
  std::vector<std::size_t> cases{};  ///< indices into the result's cases
  std::string assumptions{};
  std::vector<Candidate> candidates{};
  std::optional<std::size_t> baseline{};
  DdpSetting current{};
  Evidence evidence{};
  std::optional<Nanoseconds> compute_ns{};  ///< the step without communication
  bool sends = true;                        ///< false for a single rank
  /// A sentence on how to try int8. It is said if int8 is no candidate although it could pay.
  std::string untried{};
};

struct AdviceRow {
  std::optional<std::size_t> candidate;
  std::vector<std::string> cells;
};

/// The answer. Its texts are shown in this order. docs/reference/formats.md describes the members.
struct SettingAdvice {
  Question question;
  Choice choice{};
  std::string outcome{};
  std::vector<std::string> header{};
  std::vector<AdviceRow> rows{};
  std::string headline{};
  std::vector<std::string> notes{};
  std::string doubt{};
  std::string action{};
  std::string code{};
};

/// The question must have a candidate. The caller adds `doubt`, since it knows the measurements.
[[nodiscard]] SettingAdvice advise(Question question);

/// Returns the best candidate of each compressor that would pay, but loses too much to be advised.
[[nodiscard]] std::vector<std::size_t> faster_but_unsafe(const SettingAdvice& advice);

/// Drops the candidates that have no row, so that a result of many settings stays small.
void keep_shown_candidates(SettingAdvice& advice);

/// Returns the `advice` of a result.
[[nodiscard]] nlohmann::json advice_json(std::span<const SettingAdvice> settings);

/// These format a step, such as "201.3 ms", and a fraction, such as "69.4 %".
[[nodiscard]] std::string step_text(Nanoseconds time);
[[nodiscard]] std::string percent_text(double fraction);
/// Returns the fraction of the baseline's step that `step` saves.
[[nodiscard]] double saving(Nanoseconds step, Nanoseconds baseline);

}  // namespace mergewise
