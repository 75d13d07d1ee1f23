// SPDX-License-Identifier: Apache-2.0
// Gives the link of a measured job with a ratio in absolute units. Its verdict holds for such a
// network, and a reader can hold these figures against a real one.
#pragma once

#include "bench/result/result.hpp"

#include <map>
#include <optional>
#include <span>
#include <string>

namespace mergewise {

using Profiles = std::map<std::string, Profile>;

/// Returns the latency that a bucket pays beside the layers, with any wait. A job that is simulated
/// or has no ratio gives nothing.
[[nodiscard]] std::optional<Nanoseconds> fitted_latency(const CaseRecord& record);

/// Returns the rate in Gbit/s with any waits, for the same jobs. On a real link, that is the rate
/// at which a rank sends the message that the ratio counts, by the case's profile.
[[nodiscard]] std::optional<double> fitted_gbps(const CaseRecord& record, const Profile& profile);
[[nodiscard]] std::optional<double> fitted_gbps(const CaseRecord& record, const Profiles& profiles);

/// Returns the latency of these cases as "500.0 us", as a range if they differ by over 5 %, or "".
[[nodiscard]] std::string fitted_latency_text(std::span<const CaseRecord> cases);

/// Returns a rate without its unit, such as "0.0341" or "1200".
[[nodiscard]] std::string rate_text(double gbps);

}  // namespace mergewise
