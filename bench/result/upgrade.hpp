// SPDX-License-Identifier: Apache-2.0
// Knows how earlier builds stored a result. Every migration belongs here.
#pragma once

#include "bench/config/node.hpp"

#include <nlohmann/json_fwd.hpp>

#include <filesystem>
#include <vector>

namespace mergewise {

/// Gives the document of a result the keys and definitions of today. It keeps its `method`, and
/// changes nothing in a document of this build. Throws nlohmann::json::exception for a damaged one.
void upgrade(nlohmann::json& document);

/// Returns the results that a launches.json pools, relative to its directory. Throws InputError.
[[nodiscard]] std::vector<std::filesystem::path> pooled_results(const Node& launches);

}  // namespace mergewise
