// SPDX-License-Identifier: Apache-2.0
#include "bench/plan/bound.hpp"

#include <algorithm>
#include <limits>

namespace mergewise {
namespace {

// Where a cost is linear, its time per byte is monotonic. The least is therefore at an end of the
// range, or at a point of a table.
Nanoseconds least_per_byte(const CostModel& cost, Bytes largest) {
  const auto per_byte = [&](Bytes bytes) { return cost(bytes) / static_cast<double>(bytes); };
  Nanoseconds least = std::min(per_byte(1), per_byte(largest));
  if (const MeasuredCost* table = cost.measured()) {
    for (const auto& [bytes, time] : table->points) {
      if (bytes > 0 && bytes < largest) least = std::min(least, per_byte(bytes));
    }
  }
  return least;
}

}  // namespace

// A message's size is rounded, so its time per byte has no simple form. Times never fall with the
// size, though, so the start of each narrow range of sizes bounds that whole range.
Nanoseconds TimeModel::least_transfer_per_byte() const {
  const Bytes total = std::max<Bytes>(bytes(0, tensor_count()), 1);
  if (wire_.dense()) return least_per_byte(transfer_, total);
  constexpr Bytes kRangesPerSize = 1000;
  const Bytes element = wire_.element_bytes();
  Nanoseconds least = total < element ? 0 : std::numeric_limits<Nanoseconds>::infinity();
  for (Bytes dense = element; dense <= total;) {
    Bytes sent = wire_.wire_bytes(dense, 1);
    if (wire_.spec().dense_vectors) {
      // Vectors among the tensors can save what two entries take, or more at a high density.
      constexpr Bytes kTwoEntries = 24;
      sent = std::max<Bytes>(std::min(sent, wire_.wire_bytes(dense, 1, dense)) - kTwoEntries, 1);
    }
    const Bytes last = std::min(total, dense + dense / kRangesPerSize / element * element);
    least = std::min(least, message_time(dense, sent) / static_cast<double>(last));
    dense = last + element;
  }
  return least;
}

TimeModel::ByteCosts TimeModel::least_byte_costs() const {
  const Bytes total = std::max<Bytes>(bytes(0, tensor_count()), 1);
  const auto least = [&](const CostModel& cost) { return least_per_byte(cost, total); };
  const Nanoseconds transfer = least_transfer_per_byte();
  const Nanoseconds lost = slowdown_ * transfer;
  return {.before_send = least(pack_) + least(compress_) + least(fill_),
          .transfer = transfer,
          .delay = loss_per_byte_ > 0 ? std::min(lost, loss_per_byte_) : lost,
          .after_send = least(decompress_) + least(unpack_) + least(update_) + least(drain_)};
}

std::vector<Nanoseconds> forward_tails(const TimeModel& model) {
  std::vector<Nanoseconds> tails;
  tails.reserve(model.tensor_count());
  Nanoseconds tail = 0;
  for (const std::size_t end : model.layer_ends()) {
    for (std::size_t tensor = tails.size(); tensor < end; ++tensor) tail += model.forward(tensor);
    tails.resize(end, tail);
  }
  return tails;
}

// The tensors from any index on are ready no earlier than the first of them, and are needed no
// later. They must all cross the link in between. The longest such chain is the length of Jackson's
// preemptive schedule, which always sends the most urgent byte.
//
// A transfer that slows compute down equals one that stops everything for its delay, and then
// overlaps for free. Unpacking is on no chain, because it may fill the time in which compute waits.
std::optional<Nanoseconds> iteration_bound(const TimeModel& model) {
  if (!model.has_transfer_cost()) return std::nullopt;
  // A collective that starts while no layer runs does not queue.
  TimeModel::ByteCosts least = model.without_queueing().least_byte_costs();
  if (model.has_idle_costs()) {
    const TimeModel::ByteCosts idle = model.when_idle().least_byte_costs();
    if (idle.transfer < least.transfer) least = idle;
  }
  const std::vector<Nanoseconds> tails = forward_tails(model);
  const std::size_t count = model.tensor_count();
  const auto bytes = [&](std::size_t begin, std::size_t end) {
    return static_cast<double>(model.bytes(begin, end));
  };
  Nanoseconds longest = model.ready(count - 1) + model.forward() +
                        (least.before_send + least.after_send) * bytes(0, count);
  for (std::size_t first = 0; first < count; ++first) {
    const Nanoseconds ready = model.ready(first) + least.before_send * bytes(0, first + 1);
    const Nanoseconds sending = (least.transfer - least.delay) * bytes(first, count);
    longest = std::max(longest, ready + sending + tails[first]);
  }
  return model.accumulating() + longest + least.delay * bytes(0, count) + model.optimizer();
}

}  // namespace mergewise
