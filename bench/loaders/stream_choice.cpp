// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/stream_choice.hpp"

#include "bench/core/device_kind.hpp"
#include "bench/strategies/registry.hpp"

#include <algorithm>

namespace mergewise {

StreamChoice::StreamChoice(const RunConfig& config)
    : follows_frameworks_(is_gpu(config.device) &&
                          config.compute.priority == StreamPriority::kOwn) {}

CommunicationStream StreamChoice::of(std::string_view strategy) const {
  const bool is_raised = follows_frameworks_ && has_high_priority_stream(strategy);
  return is_raised ? CommunicationStream::kHighPriority : CommunicationStream::kCommon;
}

Profile on_stream(Profile profile, CommunicationStream stream) {
  if (stream == CommunicationStream::kHighPriority)
    profile.queueing_ns = std::min(profile.queueing_ns, 0.0);
  return profile;
}

}  // namespace mergewise
