// SPDX-License-Identifier: Apache-2.0
// Describes what a result measured, as one map of named facts. `--resume`, `rank`, `compare`,
// `history` and the page of several results compare such maps, and each decides only what a
// difference means for it. docs/schema/result.schema.json lists the names.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include <array>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise {

struct Result;

/// The name of a config's key is this prefix and the key.
inline constexpr std::string_view kConfigFact = "config.";

/// These keys of a config have no bearing on what is measured. Every other key is a fact.
inline constexpr std::array<std::string_view, 3> kIrrelevantKeys{"budget", "deadline",
                                                                 "description"};

/// Returns the facts of a result's document, which must be upgraded. What it does not record
/// is left out, and so are the keys that its config does not set. Throws
/// nlohmann::json::exception for a malformed document.
/// mergewise_report/older_builds/facts.py repeats this for files that store no facts.
[[nodiscard]] nlohmann::json facts_of(const nlohmann::json& document);
[[nodiscard]] nlohmann::json facts_of_result(const Result& result);

/// Returns how many ranks each host has, in descending order. `hosts` is indexed by rank.
[[nodiscard]] std::vector<int> ranks_per_host(const std::vector<std::string>& hosts);

}  // namespace mergewise
