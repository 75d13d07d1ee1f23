// SPDX-License-Identifier: Apache-2.0
// Collects what Google Benchmark's rows have no place for: the failures, the plans and the
// warnings.
#pragma once

#include "bench/result/case_row.hpp"
#include "bench/steps/step_replay.hpp"

#include <nlohmann/json_fwd.hpp>

#include <map>
#include <string>
#include <vector>

namespace mergewise {

/// Returns the words that end a timed case's row: its flags, and how it was fitted to a ratio.
[[nodiscard]] std::vector<std::string> label_words(const StepOutcome& outcome, const CaseRow& row);

/// All names are those of step_names().
class StepNotes {
 public:
  /// Keeps the reason, and prints it to standard error the first time.
  void add_untimed(const std::string& name, const StepOutcome& outcome);
  /// Keeps the plan and the label, and prints each new warning to standard error.
  void add_timed(const std::string& name, const StepOutcome& outcome, const CaseRow& row);

  [[nodiscard]] bool lacks_times(const std::string& name) const { return untimed_.contains(name); }
  /// Returns the words of all repetitions of a timed case.
  [[nodiscard]] std::string pooled_label(const std::string& name) const;
  /// Returns the keys that follow the rows in the JSON. docs/google-benchmark.md describes them.
  [[nodiscard]] nlohmann::json to_json() const;

 private:
  struct Timed {
    std::string plan_hash{};
    std::string link_costs{};
    bool is_fitted = false;
    std::size_t steps = 0;  // of each repetition
    std::vector<std::string> words{};
  };

  void warn(const std::string& sentence);

  std::map<std::string, StepOutcome> untimed_;
  std::map<std::string, Timed> timed_;
  std::vector<std::string> warnings_;
};

}  // namespace mergewise
