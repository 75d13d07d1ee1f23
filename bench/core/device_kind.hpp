// SPDX-License-Identifier: Apache-2.0
// Turns the id of a device, as configs and results write it, into a type that logic can test.
#pragma once

#include <string_view>

namespace mergewise {

enum class DeviceKind { kCpu, kCuda };

[[nodiscard]] constexpr DeviceKind device_kind(std::string_view id) {
  return id == "cuda" ? DeviceKind::kCuda : DeviceKind::kCpu;
}

[[nodiscard]] constexpr bool is_gpu(std::string_view id) {
  return device_kind(id) == DeviceKind::kCuda;
}

}  // namespace mergewise
