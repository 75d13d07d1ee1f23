// SPDX-License-Identifier: Apache-2.0
// Chooses the stream on which each strategy of a config communicates.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/core/communication_stream.hpp"
#include "bench/cost/profile.hpp"

#include <string_view>

namespace mergewise {

/// Applies `priority: own`. With every other value, and on CPUs, all cases have the common stream.
class StreamChoice {
 public:
  StreamChoice() = default;
  explicit StreamChoice(const RunConfig& config);

  [[nodiscard]] bool needs_high_priority_stream() const { return follows_frameworks_; }
  [[nodiscard]] CommunicationStream of(std::string_view strategy) const;

 private:
  bool follows_frameworks_ = false;
};

/// Returns the costs on this stream, from those that were calibrated on the common one.
[[nodiscard]] Profile on_stream(Profile profile, CommunicationStream stream);

}  // namespace mergewise
