// SPDX-License-Identifier: Apache-2.0
// Creates gradients that take the GPU's top-k of large buckets along each of its paths.
#pragma once

#include "kernels/primitives/cuda/top_k_bound.hpp"

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <vector>

namespace mergewise::test {

/// Variants of more than 16 Ki `usual` numbers, whose magnitudes are below 10, by name.
inline std::map<std::string, std::vector<float>> hard_selections(const std::vector<float>& usual) {
  const std::size_t n = usual.size();
  std::map<std::string, std::vector<float>> all;
  const auto variant = [&](const char* name, const auto& value_at) {
    std::vector<float>& values = all[name];
    for (std::size_t i = 0; i < n; ++i) values.push_back(value_at(i));
  };
  constexpr float kNan = std::numeric_limits<float>::quiet_NaN();
  constexpr float kInfinity = std::numeric_limits<float>::infinity();
  variant("large ones together",
          [&](std::size_t i) { return i / 3000 == 3 ? 100 + usual[i] : usual[i]; });
  variant("ties", [&](std::size_t i) {
    return i % 997 == 0 ? usual[i] : i % 2 == 0 ? 0.5F : -0.5F;
  });
  variant("ties above the bound", [&](std::size_t i) { return i % 300 == 0 ? 20.0F : usual[i]; });
  variant("nearly equal", [&](std::size_t i) { return 1 + usual[i] * 1e-5F; });
  variant("mostly zeros", [&](std::size_t i) { return i % 1500 == 7 ? usual[i] : 0; });
  variant("mostly no numbers", [&](std::size_t i) { return i % 1500 == 7 ? usual[i] : kNan; });
  variant("some not finite", [&](std::size_t i) {
    return i % 5000 == 1 ? kNan : i / 100 == 130 ? -kInfinity : usual[i];
  });
  // Only the sampled elements are large, so that too few reach the bound.
  std::vector<float>& misleading = all["misleading sample"] = usual;
  for (std::uint32_t j = 0; j < cuda::kSampleGroups; ++j) {
    misleading[cuda::sampled_place(n, j)] = static_cast<float>(100 + j);
  }
  // At higher densities, an estimate is not the largest of its group.
  std::vector<float>& deep = all["misleading estimates"] = usual;
  for (std::uint32_t j = 0; j < 4 * cuda::kSampleGroups; ++j) {
    deep[cuda::sampled_place(n, j)] = static_cast<float>(100 + j);
  }
  return all;
}

}  // namespace mergewise::test
