// SPDX-License-Identifier: Apache-2.0
// Formats a strategy's decisions as text and as JSON.
#include "bench/describe/explanation.hpp"

#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <vector>

namespace mergewise {
namespace {

constexpr double kNegligibleGap = 5e-5;  // A smaller gap is printed as 0.00 %.

struct Symbol {
  const char* text;     ///< as it stands in the sides of an inequality
  const char* meaning;  ///< one line
};
constexpr Symbol kSymbols[] = {
    {"p+q", "p: bytes of the open bucket, q: of the next tensor"},
    {"T(", "T(M): time to send a bucket of M bytes, by the profile's cost model"},
    {"c(", "c(M): time to pack and compress M bytes"},
    {"s +", "s: when the open bucket could start, after the start of the backward pass"},
    {"R[", "R[i+1]: when the next tensor is ready, after the start of the backward pass"},
    {"b[", "b[i+1]: backward time of the next tensor"},
    {"slack", "slack: how long the open bucket would wait for the network anyway"},
};

/// Both values in one unit, with enough digits to tell them apart.
std::pair<std::string, std::string> values(const Decision& decision) {
  const double largest = std::max(std::abs(decision.left_value), std::abs(decision.right_value));
  double size = 1;
  const char* unit = decision.unit == "bytes" ? "B" : "ns";
  if (decision.unit == "ns" && largest >= 1e9) {
    size = 1e9;
    unit = "s";
  } else if (decision.unit == "ns" && largest >= 1e6) {
    size = 1e6;
    unit = "ms";
  } else if (decision.unit == "ns" && largest >= 1e3) {
    size = 1e3;
    unit = "us";
  }
  for (const int digits : {6, 9, 12, 17}) {
    const int shown = decision.unit == "bytes" ? 17 : digits;
    std::string left = fmt::format("{:.{}g} {}", decision.left_value / size, shown, unit);
    std::string right = fmt::format("{:.{}g} {}", decision.right_value / size, shown, unit);
    const bool told_apart = (left == right) == (decision.left_value == decision.right_value);
    if (told_apart || digits == 17) return {std::move(left), std::move(right)};
  }
  return {};
}

const char* relation(const Decision& decision) {
  if (decision.left_value < decision.right_value) return "<";
  return decision.left_value > decision.right_value ? ">" : "=";
}

std::vector<std::string> row(const Decision& decision, const Profile& profile) {
  std::vector<std::string> cells{fmt::format("{}", decision.border),
                                 fmt::format("{} | {}", profile.tensors[decision.border - 1].name,
                                             profile.tensors[decision.border].name),
                                 decision.merged ? "merge" : "split"};
  if (decision.left.empty()) {
    cells.insert(cells.end(), {"", "", ""});
  } else {
    const auto [left, right] = values(decision);
    cells.push_back(fmt::format("{} = {}", decision.left, left));
    cells.emplace_back(relation(decision));
    cells.push_back(fmt::format("{} = {}", decision.right, right));
  }
  cells.push_back(decision.why);
  return cells;
}

/// Where the table is wider than the terminal, each of its rows becomes a few short lines.
std::string boundaries_text(const std::vector<std::vector<std::string>>& rows) {
  const std::string table =
      format_table({"boundary", "between", "decision", "left", "", "right", "why"}, rows, 7,
                   LastColumn::kFormula);
  if (fit_to_terminal(table) == table) return table;
  std::vector<std::string> reasons;
  reasons.reserve(rows.size());
  for (const auto& cells : rows) reasons.push_back(cells.back());
  const std::string footnotes = extract_footnotes(reasons);
  std::string text;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const std::vector<std::string>& cells = rows[i];
    text += wrapped_line(fmt::format("{}. {}: {}", cells[0], cells[2], cells[1]));
    const std::string comparison =
        cells[3].empty() ? "" : fmt::format("{} {} {}: ", cells[3], cells[4], cells[5]);
    text += fit_to_terminal("    " + comparison + reasons[i] + "\n");
  }
  return text + footnotes;
}

/// The meanings of the symbols that some inequality uses.
std::string legend(const Decisions& decisions) {
  std::string text;
  for (const Symbol& symbol : kSymbols) {
    const bool used = std::ranges::any_of(decisions, [&](const Decision& decision) {
      return decision.left.contains(symbol.text) || decision.right.contains(symbol.text);
    });
    if (used) text += fmt::format("  {}\n", symbol.meaning);
  }
  return text;
}

}  // namespace

std::string distance_text(const PlannedCase& planned) {
  if (!planned.optimal_ns) return "";
  const std::optional<double> gap = planned.gap();
  if (!gap) {
    return planned.timeline.iteration_ns > 0
               ? "above the optimum, which takes no time"
               : "as fast as the optimum: there is nothing to compute and nothing to wait for";
  }
  const std::string optimum = human_time(*planned.optimal_ns);
  if (*gap < -kNegligibleGap) {
    return fmt::format("{:.2f} % below the best plan that only merges ({})", *gap * -100, optimum);
  }
  if (*gap < kNegligibleGap) return fmt::format("as fast as the optimum ({})", optimum);
  return fmt::format("{:.2f} % above the optimum ({})", *gap * 100, optimum);
}

std::string explanation_text(const PlannedCase& planned, const Decisions& decisions,
                             const Profile& profile) {
  std::string text =
      "Why: each boundary between two tensors in ready order, with the comparison that decided "
      "it.\n"
      "A greedy rule merges if the left side of its comparison is smaller.\n"
      "For other strategies, the comparison shows what the boundary gains or costs.\n";
  if (decisions.empty()) {
    text += profile.tensors.size() == 1
                ? "There is one tensor, so there is no boundary.\n"
                : "No boundary was evaluated: there are too many buckets.\n";
  } else {
    text += legend(decisions) + "\n";
    std::vector<std::vector<std::string>> rows;
    for (const Decision& decision : decisions) rows.push_back(row(decision, profile));
    text += boundaries_text(rows);
  }
  const std::string distance = distance_text(planned);
  const char* unknown =
      "how far that is from the optimum is not known (the profile lacks a cost for it, or it would "
      "take too long to find)";
  text += fmt::format("\nThis plan takes {}: {}.\n", human_time(planned.timeline.iteration_ns),
                      distance.empty() ? unknown : distance);
  return text;
}

nlohmann::json explanation_json(const Decisions& decisions, const Profile& profile) {
  nlohmann::json list = nlohmann::json::array();
  for (const Decision& decision : decisions) {
    list.push_back({{"border", decision.border},
                    {"after", profile.tensors[decision.border - 1].name},
                    {"before", profile.tensors[decision.border].name},
                    {"merged", decision.merged},
                    {"left", decision.left},
                    {"left_value", decision.left_value},
                    {"right", decision.right},
                    {"right_value", decision.right_value},
                    {"unit", decision.unit},
                    {"why", decision.why}});
  }
  return list;
}

}  // namespace mergewise
