// SPDX-License-Identifier: Apache-2.0
// Defines the result flags for emulated and shared GPUs. Such runs verify the sums, but their times
// must not be reported as performance.
#pragma once

#include "bench/core/device_kind.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

inline constexpr const char* kEmulatedGpuFlag = "pretended";
inline constexpr const char* kSharedGpuFlag = "shared_gpu";

/// Returns why the times are meaningless, as a clause for messages, or nothing if they may be
/// shown.
[[nodiscard]] inline std::optional<std::string> why_untimed(const std::vector<std::string>& flags) {
  for (const std::string& flag : flags) {
    if (flag == kEmulatedGpuFlag) return "emulated GPUs, whose times mean nothing";
    if (flag == kSharedGpuFlag) return "ranks share a GPU, so times mean nothing";
  }
  return std::nullopt;
}

/// The flag of an emulated GPU whose kernels take modeled times and compute nothing. Its times are
/// shown as virtual, and its cases are not verified.
inline constexpr const char* kVirtualClockFlag = "virtual_clock";

/// The flag of a single rank that emulates no peers. Its times are real, but rank no strategy.
inline constexpr const char* kOneRankFlag = "one_rank";
[[nodiscard]] inline std::string one_rank_text(DeviceKind device) {
  return std::string("one rank sends nothing, so there is no verdict on the strategies: ") +
         (device == DeviceKind::kCuda
              ? "start more ranks, or let one GPU emulate its peers with `mergewise run one_gpu`"
              : "start more ranks with --ranks 2, or on a single GPU use `mergewise run one_gpu`");
}

[[nodiscard]] inline bool sends_nothing(const std::vector<std::string>& flags) {
  return std::find(flags.begin(), flags.end(), kOneRankFlag) != flags.end();
}

}  // namespace mergewise
