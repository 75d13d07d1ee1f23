// SPDX-License-Identifier: Apache-2.0
// Holds the outcome of reproducing a paper, which consists of its claims with our results, and of
// tables. Formats it as text and as JSON.
#pragma once

#include "bench/cost/profile.hpp"

#include <nlohmann/json_fwd.hpp>

#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace mergewise {

/// A table cell is empty, a text, or a number in its column's unit.
using Cell = std::variant<std::monostate, std::string, double>;

struct Column {
  std::string name;
  std::string unit{};  ///< "" for words and plain numbers
  int digits = 1;      ///< the number of decimals to display
};

struct FigureTable {
  std::string title;
  std::vector<Column> columns;
  std::vector<std::vector<Cell>> rows;  ///< each as long as `columns`
  std::vector<std::string> notes{};     ///< below the table, a sentence each
  bool detail = false;                  ///< too long for a terminal: in JSON and HTML only
};

/// Our figures are predictions, so a miss does not refute a measurement. Only kRefuted does, where
/// the paper's own model contradicts its claim.
enum class ClaimVerdict { kReproduced, kPartly, kNotReproduced, kRefuted, kUntested };
/// Returns "reproduced", "partly reproduced", "not reproduced", "does not hold" or "not tested".
[[nodiscard]] const char* name_of(ClaimVerdict verdict);

/// The largest relative error with which a figure counts as reproduced, unless it is a speed-up.
inline constexpr double kReproducedWithin = 0.1;
/// The same for the gain of a speed-up, which is the speed-up less 1.
inline constexpr double kGainReproducedWithin = 0.2;
/// Judges one or several figures by the median and the largest of their absolute relative errors.
[[nodiscard]] ClaimVerdict verdict_by_errors(double median_error, double largest_error);

/// What we computed for a claim.
struct OurResult {
  std::string figure;
  std::string difference;
  ClaimVerdict verdict = ClaimVerdict::kUntested;
};

/// Judges our speed-up by its gain. `claimed` must be above 1.
[[nodiscard]] OurResult judge_speed_up(double ours, double claimed);
/// Returns what we have for a claim that compressed training converges like dense training.
[[nodiscard]] OurResult untested_convergence();

/// A claim of a paper, compared with our result.
struct Claim {
  std::string what;
  std::string claimed;
  std::string ours;
  std::string difference;
  std::string cause;
  std::string fitted{};  ///< what our result takes from the authors' own results
  ClaimVerdict verdict = ClaimVerdict::kUntested;
};

struct Reproduction {
  std::string id;  ///< such as "mg_wfbp"; also the name of its file in configs/papers
  std::string title;
  std::string source;
  std::vector<std::string> assumptions;
  std::vector<Claim> claims{};
  std::vector<FigureTable> tables{};
  std::vector<std::string> not_run{};  ///< parts that were left out, each with its reason
  std::optional<Profile>
      job{};  ///< what the paper's shipped config pins; it is no part of the JSON
};

inline constexpr const char* kReproductionSchema = "mergewise/reproduction/1";
[[nodiscard]] nlohmann::json to_json(const std::vector<Reproduction>& papers);
/// Formats the short tables, the assumptions, the parts that were not run and the claims' causes.
[[nodiscard]] std::string text_of(const Reproduction& paper);
/// Lists the claims of all papers, each with its verdict, our result and what was fitted.
[[nodiscard]] std::string claims_text(const std::vector<Reproduction>& papers);

}  // namespace mergewise
