// SPDX-License-Identifier: Apache-2.0
// Decides whether two runs measured the same thing. `--resume` and `rank` both ask here.
//
// The functions take the documents of two results, and return the first difference. A field that
// one of them lacks is no difference. They throw nlohmann::json::exception for a malformed
// document.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// Its members are words for a message.
struct RunDifference {
  RunDifference(std::string what, const nlohmann::json& first, const nlohmann::json& second);
  std::string field;
  std::string before;
  std::string now;
};

/// Returns the innermost key whose values differ, in two configs or in their values at `path`.
[[nodiscard]] std::optional<RunDifference> config_difference(const std::string& path,
                                                             const nlohmann::json& before,
                                                             const nlohmann::json& now);

/// Compares the number of ranks, and their number on each host.
[[nodiscard]] std::optional<RunDifference> difference_of_ranks(const nlohmann::json& before,
                                                               const nlohmann::json& now);

/// Compares the fingerprints of the models. Those of a repetition have the fitted layer times, so
/// it is compared only with a repetition of the same run.
[[nodiscard]] std::optional<RunDifference> difference_of_models(const nlohmann::json& before,
                                                                const nlohmann::json& now);

/// Compares the kinds of hosts, whatever their names and however many there are of each.
[[nodiscard]] std::optional<RunDifference> difference_of_machines(const nlohmann::json& first,
                                                                  const nlohmann::json& second);

/// Compares the builds of Mergewise, and the versions of the GPUs' driver and libraries.
[[nodiscard]] std::optional<RunDifference> difference_of_versions(const nlohmann::json& before,
                                                                  const nlohmann::json& now);

/// Compares the all-reduce at the largest size that both runs calibrated on the same ranks. Between
/// hosts and from 1 MiB on, it may differ by a factor of 1.5. Otherwise the load of a host decides
/// much of its time, and the factor is 4. Within one host and below 1 MiB, the times must also
/// differ by more than 10 ms.
[[nodiscard]] std::optional<RunDifference> difference_of_bandwidths(const nlohmann::json& before,
                                                                    const nlohmann::json& now);

/// Returns how many ranks each host has, in descending order. `hosts` is indexed by rank.
[[nodiscard]] std::vector<int> ranks_per_host(const std::vector<std::string>& hosts);

}  // namespace mergewise
