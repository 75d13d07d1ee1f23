// SPDX-License-Identifier: Apache-2.0
// Checks that the two streams of a replay wait for each other. The sums cannot show that, because
// the replayed layers neither write the gradients nor read the results.
#pragma once

#include "bench/device/device.hpp"
#include "bench/plan/merge_plan.hpp"

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

namespace mergewise {

/// Follows one iteration. Work that produces something sets a flag for each of its tensors in the
/// device's memory. Work that needs it first copies those flags, so a copy that is not set shows
/// a missing wait. All methods but violation() only enqueue, and may be captured. The object must
/// outlive that work.
class OrderCheck {
 public:
  /// `forward_step` has the first forward step that uses each of the `tensors`. If it is empty, the
  /// first step uses all of them.
  OrderCheck(Device& device, std::size_t tensors, const std::vector<std::size_t>& forward_step);

  /// The bucket's gradients are computed, packed and compressed.
  void set_ready(Stream& compute, const Group& bucket);
  /// The first collective of these gradients follows.
  void before_sending(Stream& communication, const Group& bucket);
  /// The last collective of these gradients has ended.
  void set_arrived(Stream& communication, const Group& bucket);
  void before_unpacking(Stream& compute, const Group& bucket);
  /// The next forward pass continues with the steps before `end`. The calls must ascend.
  void before_forward(Stream& compute, std::size_t end);

  /// Returns the first violation as a clause, or "". The streams must be idle.
  [[nodiscard]] std::string violation();

 private:
  // The memory has a byte for each tensor in each of these rows. All but the first two start out
  // set.
  enum Row { kReady, kArrived, kSet, kSeenBySending, kSeenByUnpacking, kSeenByForward, kRows };

  void copy(Stream& stream, Row from, Row to, std::size_t begin, std::size_t end);

  Device& device_;
  const std::size_t tensors_;
  std::vector<std::size_t> forward_step_;
  std::vector<std::size_t> by_step_;  // the tensors, sorted by their forward steps
  std::size_t used_ = 0;              // how many of those the forward pass has reached
  std::unique_ptr<Buffer> flags_;
};

}  // namespace mergewise
