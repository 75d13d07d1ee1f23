// SPDX-License-Identifier: Apache-2.0
// Defines the one screen with which `run`, `recommend`, `rank` and the ranking of `simulate` end.
// It has no member for free text. A fact that fits no member belongs to the long form.
#pragma once

#include "bench/screen/screen_table.hpp"

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// Each member is one line without its line break, or "".
struct Conditions {
  std::string device{};
  std::string compute_and_link{};
  std::string job{};
  std::string assumed{};  ///< what a prediction was not told; a line for each cluster that differs
};

struct VerdictEntry {
  std::string subject;  ///< such as "uncompressed" or "topk (lossy)"
  std::string finding;  ///< one to three sentences
};

struct ScreenVerdict {
  std::string baseline{};  ///< what all its changes are against, or ""
  std::vector<VerdictEntry> entries{};
  std::vector<std::string> answer{};  ///< the sentences on several jobs, which precede the entries
  FootnoteNumbers footnotes{};  ///< The marks of its findings follow these, and so must the tables.
};

/// A kind belongs here only if it changes what the reader may believe about a printed number. The
/// screen has this order.
enum class Warning {
  kUntimed,
  kDistrusted,
  kStalledSteps,
  kUntypicalTimeline,
  kHostsAndLinks,
  kSkippedJobs,
  kUnmeasured,
  kUnequalLaunches,
  kLeftOutOfScore,
  kMissedRatio,
  kReplacedBuiltIn,
  kOversubscribed,
  kSendingIsCompute,
  kHostBound,
  kSlowerCompute,
  kLoweredClocks,
  kUnusedSetting,
  kGpuRecordsDisagree,
  kFasterThanEager,
  kTooLargeToTrain,
  kSendsMore,
  kOtherLinkCosts,
  kOtherCompressorCosts,
  kModeledCompressorCosts,
  kScaledCosts,
  kNoisyNetwork,
  kMispredicted,
  kUncertainPlans,
  kSearchGaveUp,
  kWithoutZeroWaits,
};

/// The sentences of each kind. An empty text is left out.
using Warnings = std::map<Warning, std::string>;

struct ScreenAdvice {
  std::string sentence;
  std::string code{};                     ///< whole lines
  std::vector<std::string> conditions{};  ///< of that code
};

struct ScreenPaths {
  std::filesystem::path long_form{};  ///< the result that `report` can print in full, or empty
  std::string files{};                ///< a whole line for each file that was written
};

struct Screen {
  Conditions conditions{};
  std::vector<ScreenTable> tables{};
  ScreenVerdict verdict{};
  Warnings warnings{};
  std::optional<ScreenAdvice> advice{};
  ScreenPaths paths{};
};

/// Returns the screen for output_columns(). `details` are the whole lines that the long form adds
/// between the conditions and the tables.
[[nodiscard]] std::string screen_text(const Screen& screen, const std::string& details = "");

}  // namespace mergewise
