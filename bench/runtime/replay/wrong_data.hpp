// SPDX-License-Identifier: Apache-2.0
// Words the error for data that a collective delivered wrongly.
#pragma once

#include "bench/core/error.hpp"
#include "bench/runtime/collective/communicator.hpp"

#include <fmt/format.h>

#include <string>

namespace mergewise {

/// `finding` says which value is wrong, and `lost` is a noun such as "gradients". The check cannot
/// tell whose fault that is, so the message names a test that can.
[[nodiscard]] inline VerificationError wrong_data(const Communicator& communicator,
                                                  const std::string& strategy,
                                                  const std::string& finding,
                                                  const char* lost = "gradients") {
  const bool is_nccl = communicator.id() == "nccl";
  const char* const test =
      is_nccl ? "run all_reduce_perf of nccl-tests on the same GPUs, whose `#wrong` is 0 unless "
                "NCCL or the hardware is at fault"
              : "run the same case on other hosts, where it passes if the hardware is at fault";
  return VerificationError(
      fmt::format("{}, the hardware or Mergewise loses {} in the replay of strategy '{}' on rank "
                  "{}: {}; to tell which, {} (docs/troubleshooting.md#a-sum-is-wrong)",
                  is_nccl ? "NCCL" : "the collective library", lost, strategy, communicator.rank(),
                  finding, test));
}

}  // namespace mergewise
