// SPDX-License-Identifier: Apache-2.0
// Runs `mergewise selftest`, and formats the block that a user can paste into an issue.
#pragma once

#include "bench/core/units.hpp"

#include <filesystem>
#include <functional>
#include <string>
#include <vector>

namespace mergewise::selftest {

struct Settings {
  Nanoseconds budget_ns = 0;      ///< for all steps together
  std::vector<std::string> only;  ///< some of step_names(), or empty for all
  std::filesystem::path out;      ///< an existing directory for logs and results, or empty
  std::string python;             ///< empty for that of the installation
  std::function<bool()> stop_requested;
  std::function<void(const std::string&)> announce;  ///< is called with each step's name
};

enum class Verdict { kPassed, kSkipped, kFailed };

struct Outcome {
  Verdict verdict = Verdict::kFailed;
  std::string detail;  ///< what was checked, or the reason
};

struct Machine {
  std::vector<std::string> gpus;  ///< such as "Tesla T4, 14.7 GiB"
  bool emulated = false;
  std::string driver, nccl, cublas;
};

/// It names no host and no user.
struct Report {
  struct Step {
    std::string name;
    Outcome outcome;
    Nanoseconds time_ns = 0;
  };
  Machine machine;
  std::vector<Step> steps;

  [[nodiscard]] std::ptrdiff_t count(Verdict verdict) const;
  [[nodiscard]] std::string text() const;
  [[nodiscard]] std::string json_text() const;
};

[[nodiscard]] std::vector<std::string> step_names();

/// Runs the steps one after the other. Each has a share of the budget, and the time that earlier
/// ones have left. Call it before any thread starts.
[[nodiscard]] Report run_steps(const Settings& settings);

}  // namespace mergewise::selftest
