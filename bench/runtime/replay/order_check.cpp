// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/order_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

namespace mergewise {

OrderCheck::OrderCheck(Device& device, std::size_t tensors,
                       const std::vector<std::size_t>& forward_step)
    : device_(device),
      tensors_(tensors),
      forward_step_(forward_step),
      by_step_(tensors),
      flags_(device.allocate(static_cast<Bytes>(kRows * tensors))) {
  forward_step_.resize(tensors);
  std::ranges::iota(by_step_, std::size_t{0});
  std::ranges::sort(by_step_, {}, [this](std::size_t tensor) { return forward_step_[tensor]; });
  const std::vector<std::byte> set((kRows - kSet) * tensors, std::byte{1});
  device.upload(set.data(), flags_->data() + kSet * tensors, static_cast<Bytes>(set.size()));
}

void OrderCheck::copy(Stream& stream, Row from, Row to, std::size_t begin, std::size_t end) {
  std::byte* const first = flags_->data() + begin;
  device_.copy(stream, first + from * tensors_, first + to * tensors_,
               static_cast<Bytes>(end - begin));
}

void OrderCheck::set_ready(Stream& compute, const Group& bucket) {
  copy(compute, kSet, kReady, bucket.begin, bucket.end);
}

void OrderCheck::before_sending(Stream& communication, const Group& bucket) {
  copy(communication, kReady, kSeenBySending, bucket.begin, bucket.end);
}

void OrderCheck::set_arrived(Stream& communication, const Group& bucket) {
  copy(communication, kSet, kArrived, bucket.begin, bucket.end);
}

void OrderCheck::before_unpacking(Stream& compute, const Group& bucket) {
  copy(compute, kArrived, kSeenByUnpacking, bucket.begin, bucket.end);
}

// Neighbouring tensors share a copy, which keeps the iteration about as long as a timed one.
void OrderCheck::before_forward(Stream& compute, std::size_t end) {
  std::vector<std::size_t> needed;
  for (; used_ < tensors_ && forward_step_[by_step_[used_]] < end; ++used_)
    needed.push_back(by_step_[used_]);
  std::ranges::sort(needed);
  for (std::size_t first = 0, next = 1; first < needed.size(); first = next++) {
    while (next < needed.size() && needed[next] == needed[next - 1] + 1) ++next;
    copy(compute, kArrived, kSeenByForward, needed[first], needed[next - 1] + 1);
  }
}

std::string OrderCheck::violation() {
  std::vector<std::byte> flags(kRows * tensors_);
  device_.download(flags_->data(), flags.data(), static_cast<Bytes>(flags.size()));
  const auto unset = std::ranges::find(flags.begin() + static_cast<std::ptrdiff_t>(kSet * tensors_),
                                       flags.end(), std::byte{0});
  if (unset == flags.end()) return "";
  const auto place = static_cast<std::size_t>(unset - flags.begin());
  const std::string tensor = fmt::format("tensor {} (in ready order)", place % tensors_);
  if (place / tensors_ == kSeenBySending)
    return fmt::format("a collective started before the gradient of {} was ready", tensor);
  if (place / tensors_ == kSeenByUnpacking)
    return fmt::format("{} was unpacked before its bucket had arrived", tensor);
  return fmt::format("a layer used {} before its bucket had arrived", tensor);
}

}  // namespace mergewise
