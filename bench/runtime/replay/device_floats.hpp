// SPDX-License-Identifier: Apache-2.0
// Lets the host fill and read floats in device memory between iterations.
#pragma once

#include "bench/core/dtype.hpp"
#include "bench/device/device.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

namespace mergewise {

/// Transfers floats in pieces that fit the CPU's cache, which avoids a second copy of the model. No
/// stream may use the memory meanwhile, and only one thread may use this object. The device stores
/// the values as `dtype`, rounded to nearest if that has 16 bits.
class DeviceFloats {
 public:
  explicit DeviceFloats(Device& device, DType dtype = DType::kFloat32)
      : device_(device), dtype_(dtype) {}

  /// Fills `count` elements. `make` receives each piece and the index of its first element.
  void fill(void* to, std::size_t count,
            const std::function<void(std::span<float> piece, std::size_t first)>& make);
  void clear(void* to, std::size_t count);
  /// Reads `count` elements. `look` receives each piece and the index of its first element.
  void read(const void* from, std::size_t count,
            const std::function<void(std::span<const float> piece, std::size_t first)>& look);

 private:
  /// Makes room for pieces of `count` elements; returns where the device's form of one lies.
  [[nodiscard]] std::byte* stage(std::size_t count);
  [[nodiscard]] Bytes bytes_of(std::size_t count) const {
    return static_cast<Bytes>(count) * size_of(dtype_);
  }

  Device& device_;
  DType dtype_;
  std::vector<float> piece_;
  std::vector<std::uint16_t> halves_;
};

}  // namespace mergewise
