// SPDX-License-Identifier: Apache-2.0
// Exchanges the reference values of a verification over the very communicator that it tests.
#pragma once

#include "bench/runtime/collective/communicator.hpp"

#include <memory>
#include <optional>
#include <span>
#include <vector>

namespace mergewise {

/// Each piece travels with a checksum of its bytes, its rank and its number. A faulty all-gather
/// therefore cannot spoil the reference in the same way as the result.
class CheckedGather {
 public:
  /// The arguments must outlive this object.
  CheckedGather(Device& device, Communicator& communicator, Stream& stream)
      : device_(device), communicator_(communicator), stream_(stream) {}

  /// Takes host memory of the same size on all ranks, and fills `all` with theirs in rank order.
  /// Returns the first rank whose bytes arrived damaged. All ranks must make the same calls.
  [[nodiscard]] std::optional<int> gather(std::span<const std::byte> mine,
                                          std::vector<std::byte>& all);

 private:
  Device& device_;
  Communicator& communicator_;
  Stream& stream_;
  std::unique_ptr<Buffer> buffer_;
  std::uint64_t pieces_ = 0;
};

}  // namespace mergewise
