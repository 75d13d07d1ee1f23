// SPDX-License-Identifier: Apache-2.0
// Decides whether two runs measured the same thing. `--resume` and `rank` both ask here.
// The functions return the first difference, and throw nlohmann::json::exception for malformed
// input.
#pragma once

#include "bench/result/result.hpp"

#include <nlohmann/json_fwd.hpp>

#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace mergewise {

/// Its members are words for a message.
struct RunDifference {
  RunDifference(std::string what, const nlohmann::json& first, const nlohmann::json& second);
  std::string field;
  std::string before;
  std::string now;
};

/// Compares two maps of facts_of(), apart from the facts in `allowed`. A name that ends in a dot
/// allows all that begin with it. A fact that one run does not record is no difference, but a key
/// that only one config sets is one.
[[nodiscard]] std::optional<RunDifference> difference_of_facts(
    const nlohmann::json& before, const nlohmann::json& now,
    std::span<const std::string_view> allowed);

/// Compares two results' all-reduce at the largest size that both calibrated on the same ranks.
/// Between hosts and from 1 MiB on, it may differ by a factor of 1.5. Otherwise the load of a host
/// decides much of its time, and the factor is 4. Within one host and below 1 MiB, the times must
/// also differ by more than 10 ms.
[[nodiscard]] std::optional<RunDifference> difference_of_bandwidths(const Result& before,
                                                                    const Result& now,
                                                                    bool between_hosts);

}  // namespace mergewise
