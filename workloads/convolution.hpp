// SPDX-License-Identifier: Apache-2.0
// Describes a two-dimensional convolution completely, as a library needs it to run the layer.
#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>

namespace mergewise {

/// The members mean what those of torch.nn.Conv2d do. Each pair is {height, width}, in pixels.
struct Convolution {
  using Pair = std::array<std::int64_t, 2>;
  std::int64_t batch = 1;
  std::int64_t in_channels = 1;
  std::int64_t out_channels = 1;
  Pair image{1, 1};  ///< of the input
  Pair kernel{1, 1};
  Pair stride{1, 1};
  Pair padding{0, 0};
  Pair dilation{1, 1};
  std::int64_t groups = 1;

  /// Returns the output's height for axis 0 and its width for 1, or 0 if no window fits.
  [[nodiscard]] std::int64_t output(std::size_t axis) const {
    const std::int64_t room =
        image[axis] + 2 * padding[axis] - dilation[axis] * (kernel[axis] - 1) - 1;
    return room < 0 ? 0 : room / stride[axis] + 1;
  }
  /// Returns the number of inputs that one output depends on.
  [[nodiscard]] std::int64_t window() const { return in_channels / groups * kernel[0] * kernel[1]; }
  [[nodiscard]] std::int64_t inputs() const { return batch * in_channels * image[0] * image[1]; }
  [[nodiscard]] std::int64_t weights() const { return out_channels * window(); }
  [[nodiscard]] std::int64_t outputs() const {
    return batch * out_channels * output(0) * output(1);
  }

  friend auto operator<=>(const Convolution&, const Convolution&) = default;
};

}  // namespace mergewise
