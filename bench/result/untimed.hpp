// SPDX-License-Identifier: Apache-2.0
// Tells from a case's flags whether its times may be reported as performance. Runs on emulated and
// shared GPUs only verify the sums.
#pragma once

#include "bench/core/device_kind.hpp"
#include "bench/result/flags.hpp"

#include <optional>
#include <string>

namespace mergewise {

/// Returns why the times are meaningless, as a clause for messages, or nothing if they may be
/// shown.
[[nodiscard]] inline std::optional<std::string> why_untimed(const Flags& flags) {
  if (flags.has(Flag::kEmulatedGpu)) return "emulated GPUs, whose times mean nothing";
  if (flags.has(Flag::kSharedGpu)) return "ranks share a GPU, so times mean nothing";
  return std::nullopt;
}

[[nodiscard]] inline std::string one_rank_text(DeviceKind device) {
  return std::string("one rank sends nothing, so there is no verdict on the strategies: ") +
         (device == DeviceKind::kCuda
              ? "start more ranks, or let one GPU emulate its peers with `mergewise run one_gpu`"
              : "start more ranks with --ranks 2, or on a single GPU use `mergewise run one_gpu`");
}

[[nodiscard]] inline bool sends_nothing(const Flags& flags) { return flags.has(Flag::kOneRank); }

}  // namespace mergewise
