// SPDX-License-Identifier: Apache-2.0
// This follows the rule of PyTorch's reducer. tests/torch compares it with the real one.
#include "bench/tools/plan_export/ddp_reducer.hpp"

#include "bench/plan/timeline.hpp"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

namespace mergewise {
namespace {

/// The tensors of each type in the given order, the type with the most bytes first.
std::vector<TensorList> by_type(const Profile& profile, const TensorList& order) {
  std::map<std::string, std::pair<Bytes, TensorList>> found;
  for (const std::size_t index : order) {
    const ProfileTensor& tensor = profile.tensors[index];
    auto& [bytes, tensors] =
        found[tensor.dtype.empty() ? std::string(name_of(profile.grad_dtype)) : tensor.dtype];
    bytes += tensor.bytes;
    tensors.push_back(index);
  }
  std::multimap<Bytes, TensorList, std::greater<>> by_bytes;
  for (auto& type : found) by_bytes.insert(std::move(type.second));
  std::vector<TensorList> types;
  for (auto& type : by_bytes) types.push_back(std::move(type.second));
  return types;
}

}  // namespace

DdpReducer::DdpReducer(const Profile& profile, bool find_unused)
    : profile_(profile),
      costs_(profile),
      find_unused_(find_unused),
      place_(profile.tensors.size()),
      type_of_(profile.tensors.size()),
      ready_(ready_times(profile)) {
  costs_.tensors = std::vector<ProfileTensor>();
  TensorList order = ddp_order(profile, find_unused);
  for (std::size_t place = 0; place < order.size(); ++place) place_[order[place]] = place;
  if (find_unused) std::ranges::reverse(order);
  types_ = by_type(profile, order);
  for (std::size_t type = 0; type < types_.size(); ++type) {
    for (const std::size_t tensor : types_[type]) type_of_[tensor] = type;
  }
}

TensorList DdpReducer::planning_order() const { return ddp_order(profile_, find_unused_); }

std::vector<TensorList> DdpReducer::buckets(const std::vector<Bytes>& caps) const {
  std::map<std::size_t, TensorList> by_turn;
  for (const TensorList& tensors : types_) {
    std::size_t cap = 0;
    TensorList bucket;
    Bytes filled = 0;
    for (const std::size_t tensor : tensors) {
      bucket.push_back(tensor);
      filled += bytes(tensor);
      const bool full = filled >= caps[cap];
      if (!full && tensor != tensors.back()) continue;
      if (find_unused_) std::ranges::reverse(bucket);
      // When DDP rebuilds its buckets, those that never fill up are sent after all others.
      const std::size_t turn = place_[bucket.back()] + (full || find_unused_ ? 0 : tensor_count());
      by_turn[turn] = std::exchange(bucket, {});
      filled = 0;
      cap = std::min(cap + 1, caps.size() - 1);
    }
  }
  std::vector<TensorList> sent;
  for (auto& bucket : by_turn) sent.push_back(std::move(bucket.second));
  return sent;
}

Nanoseconds DdpReducer::iteration(const std::vector<Bytes>& caps) const {
  // A search asks this very often, so each bucket becomes one tensor of a small profile.
  Profile coarse = costs_;
  std::vector<std::size_t> ends;
  Nanoseconds latest = 0;
  for (const TensorList& bucket : buckets(caps)) {
    ProfileTensor& whole = coarse.tensors.emplace_back();
    const Nanoseconds before = latest;
    for (const std::size_t tensor : bucket) {
      whole.bytes += bytes(tensor);
      latest = std::max(latest, ready_[tensor]);
    }
    whole.backward_ns = latest - before;
    ends.push_back(coarse.tensors.size());
  }
  return predict_iteration(TimeModel(coarse), ends);
}

std::vector<Bytes> DdpReducer::caps_of(const std::vector<TensorList>& planned,
                                       std::size_t type) const {
  std::vector<Bytes> caps;
  for (const TensorList& bucket : planned) {
    Bytes cap = 0;
    for (const std::size_t tensor : bucket) cap += type_of_[tensor] == type ? bytes(tensor) : 0;
    if (cap > 0) caps.push_back(cap);
  }
  if (caps.empty()) caps.push_back(1);
  if (find_unused_) std::ranges::reverse(caps);
  return caps;
}

}  // namespace mergewise
