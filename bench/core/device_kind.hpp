// SPDX-License-Identifier: Apache-2.0
// Turns the id of a device, as configs and results write it, into a type that logic can test.
#pragma once

#include <string_view>

namespace mergewise {

enum class DeviceKind { kCpu, kCuda };

[[nodiscard]] constexpr DeviceKind device_kind(std::string_view id) {
  return id == "cuda" ? DeviceKind::kCuda : DeviceKind::kCpu;
}

[[nodiscard]] constexpr bool is_gpu(DeviceKind device) { return device == DeviceKind::kCuda; }
[[nodiscard]] constexpr bool is_gpu(std::string_view id) { return is_gpu(device_kind(id)); }

[[nodiscard]] constexpr const char* name_of(DeviceKind device) {
  return is_gpu(device) ? "cuda" : "cpu";
}

/// Returns the id of the library that connects such devices.
[[nodiscard]] constexpr const char* collective_library(DeviceKind device) {
  return is_gpu(device) ? "nccl" : "gloo";
}

}  // namespace mergewise
