// SPDX-License-Identifier: Apache-2.0
// Converts numbers to and from bytes for the control plane. It assumes that all ranks have the same
// CPU architecture.
#pragma once

#include "bench/core/error.hpp"
#include "bench/distributed/control/control_plane.hpp"

#include <algorithm>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

namespace mergewise {

template <typename T>
  requires std::is_trivially_copyable_v<T>
[[nodiscard]] std::string to_bytes(const std::vector<T>& values) {
  return {reinterpret_cast<const char*>(values.data()), values.size() * sizeof(T)};
}

template <typename T>
  requires std::is_trivially_copyable_v<T>
[[nodiscard]] std::vector<T> from_bytes(std::string_view bytes) {
  std::vector<T> values(bytes.size() / sizeof(T));
  bytes.copy(reinterpret_cast<char*>(values.data()), values.size() * sizeof(T));
  return values;
}

/// Combines vectors of doubles that are not negative into their elementwise maximum, which is as
/// long as the longest of them.
[[nodiscard]] inline std::string elementwise_max(const std::vector<std::string>& all) {
  std::vector<double> largest;
  for (const std::string& bytes : all) {
    const auto values = from_bytes<double>(bytes);
    largest.resize(std::max(largest.size(), values.size()), 0.0);
    for (std::size_t i = 0; i < values.size(); ++i) largest[i] = std::max(largest[i], values[i]);
  }
  return to_bytes(largest);
}

/// Averages vectors of doubles over the ranks that have one, of which there must be at least one.
[[nodiscard]] inline std::string elementwise_mean(const std::vector<std::string>& all) {
  std::vector<double> sum;
  double ranks = 0;
  for (const std::string& bytes : all) {
    const auto values = from_bytes<double>(bytes);
    if (values.empty()) continue;
    sum.resize(values.size(), 0.0);
    for (std::size_t i = 0; i < values.size(); ++i) sum[i] += values[i];
    ranks += 1;
  }
  MERGEWISE_CHECK(ranks > 0, "somebody measured");
  for (double& value : sum) value /= ranks;
  return to_bytes(sum);
}

/// Returns rank 0's value on every rank, so that all base their decisions on the same value. All
/// ranks must call it.
template <typename T>
[[nodiscard]] T from_rank0(ControlPlane& control, const T& mine) {
  return from_bytes<T>(control.broadcast(to_bytes(std::vector<T>{mine})))[0];
}

}  // namespace mergewise
