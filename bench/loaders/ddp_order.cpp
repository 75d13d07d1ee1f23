// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/ddp_order.hpp"

#include <algorithm>
#include <numeric>
#include <utility>

namespace mergewise {
namespace {

// In a profile that is in DDP's order already, an unused tensor can carry the time of others.
bool is_only_marked(const ProfileTensor& tensor) {
  return tensor.unused && tensor.backward_ns == 0;
}

}  // namespace

std::vector<Nanoseconds> ready_times(const Profile& profile) {
  std::vector<Nanoseconds> ready;
  for (const ProfileTensor& tensor : profile.tensors) {
    ready.push_back((ready.empty() ? 0 : ready.back()) + tensor.backward_ns);
  }
  // DDP's reducer marks the unused parameters as ready in its hook for the first gradient.
  std::size_t first = 0;
  while (first + 1 < ready.size() && is_only_marked(profile.tensors[first])) ++first;
  for (std::size_t index = 0; index < ready.size(); ++index) {
    if (is_only_marked(profile.tensors[index])) ready[index] = ready[first];
  }
  return ready;
}

TensorList ddp_order(const Profile& profile, bool find_unused) {
  TensorList order(profile.tensors.size());
  std::ranges::iota(order, 0);
  if (find_unused && knows_registration(profile)) {
    std::ranges::sort(order, [&](std::size_t a, std::size_t b) {
      return std::pair(profile.tensors[b].registered, a) <
             std::pair(profile.tensors[a].registered, b);
    });
  }
  return order;
}

Profile in_order(const Profile& profile, const TensorList& order) {
  const bool has_unused = std::ranges::any_of(profile.tensors, &ProfileTensor::unused);
  if (!has_unused && std::ranges::is_sorted(order)) return profile;
  const std::vector<Nanoseconds> ready = ready_times(profile);
  Profile ordered = profile;
  Nanoseconds latest = 0;
  for (std::size_t place = 0; place < order.size(); ++place) {
    ordered.tensors[place] = profile.tensors[order[place]];
    ordered.tensors[place].backward_ns = std::max(ready[order[place]] - latest, 0.0);
    latest = std::max(latest, ready[order[place]]);
  }
  return ordered;
}

bool knows_registration(const Profile& profile) {
  return std::ranges::all_of(
      profile.tensors, [](const ProfileTensor& tensor) { return tensor.registered.has_value(); });
}

Profile in_ddp_order(const Profile& profile, bool find_unused) {
  return in_order(profile, ddp_order(profile, find_unused));
}

}  // namespace mergewise
