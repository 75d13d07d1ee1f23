// SPDX-License-Identifier: Apache-2.0
// Defines how a rank notes that a collective timed out. The rank cannot know why. The coordinator
// adds whether all ranks are alive.
#pragma once

#include <atomic>
#include <memory>
#include <string_view>

namespace mergewise {

/// The library whose collective has timed out.
enum class TimedOut { kNothing, kGloo, kNccl };

/// Any thread of a communicator may set it, also after the control plane is gone.
using TimeoutFlag = std::shared_ptr<std::atomic<TimedOut>>;

/// In the rank's message, the timeout follows these words.
inline constexpr std::string_view kCollectiveTimedOut = "it has not ended within";
/// The usual cause of a collective that hangs between GPUs, with its remedy.
inline constexpr std::string_view kBrokenPeerAccess =
    "broken peer-to-peer access between GPUs (try NCCL_P2P_DISABLE=1, and look at the IOMMU and "
    "ACS)";
/// This advice ends the coordinator's list of causes.
inline constexpr std::string_view kLongerTimeoutAdvice = "give a longer --timeout";

}  // namespace mergewise
