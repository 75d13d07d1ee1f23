// SPDX-License-Identifier: Apache-2.0
// Derives performance models with other costs, for strategies that do not take a calibration at
// its word.
#include "bench/cost/fit.hpp"
#include "bench/cost/two_rounds.hpp"
#include "bench/plan/raised_cost.hpp"
#include "bench/plan/time_model.hpp"

#include <algorithm>
#include <functional>

namespace mergewise {

CostModel raised_cost(const CostModel& cost, double factor, Nanoseconds added_ns) {
  const auto raised = [&](Nanoseconds time) { return std::max(factor * time + added_ns, 0.0); };
  if (cost.measured() != nullptr) {
    MeasuredCost table = *cost.measured();
    for (auto& [bytes, time] : table.points) time = raised(time);
    return table;
  }
  if (cost.best_of() == nullptr)
    return LinearCost{raised(cost.linear()->a_ns), factor * cost.linear()->b_ns_per_byte};
  BestOfCost best = *cost.best_of();
  for (LinearCost& line : best.lines) line = {raised(line.a_ns), factor * line.b_ns_per_byte};
  return best;
}

Bytes TimeModel::smallest_bucket() const {
  Bytes smallest = bytes(0, tensor_count());
  for (const Bytes own : bytes_) {
    if (own > 0) smallest = std::min(smallest, own);
  }
  return smallest;
}

std::optional<TimeModel> TimeModel::with_fitted_transfers() const {
  const auto is_table = [](const std::optional<CostModel>& cost) {
    return cost && cost->measured() != nullptr;
  };
  // On a cluster whose collectives are formulas, the table of `rounds` only samples these formulas.
  const bool measured = rounds_ ? is_table(rounds_) && std::ranges::any_of(costs_, is_table)
                                : is_table(transfer_) || is_table(gather_);
  if (!measured && queueing_ == 0) return std::nullopt;
  // The papers' line is that of the network. Queueing is about as long as a layer, so as a latency
  // it would make their rule merge nearly everything.
  TimeModel fitted = without_queueing();
  if (!measured) return fitted;
  fitted.idle_costs_ = {};
  fitted.has_idle_costs_ = false;
  // `argument` turns a bucket's uncompressed bytes into those that the cost is a function of.
  const auto fit = [&](CostModel& cost, const auto& argument) {
    if (const MeasuredCost* table = cost.measured()) {
      cost = fit_robust_line(points_for_sizes(*table, argument(smallest_bucket()),
                                              argument(bytes(0, tensor_count()))));
    }
  };
  const auto message = [&](Bytes dense) { return wire_.wire_bytes(dense, 1) / wire_.messages(); };
  if (fitted.rounds_) {
    fit(*fitted.rounds_, std::identity());
  } else {
    fit(fitted.transfer_, message);
  }
  fit(fitted.reduce_, std::identity());
  fit(fitted.gather_, [&](Bytes dense) { return message(dense) / ranks_.value_or(1); });
  return fitted;
}

TimeModel TimeModel::without_queueing() const {
  TimeModel unqueued = *this;
  if (queueing_ > 0) unqueued.add_queueing(-queueing_);
  return unqueued;
}

TimeModel TimeModel::when_idle() const {
  TimeModel idle = without_queueing();
  for (const Collective kind : kCollectives) {
    const auto index = static_cast<std::size_t>(kind);
    if (!idle_costs_[index]) continue;
    const CostModel& cost = idle.costs_[index].emplace(*idle_costs_[index]);
    if (kind == Collective::kAllGather) idle.gather_ = cost;
    if (kind == collective())
      idle.transfer_ = raised_cost(cost, 1, bucket_latency_ / wire_.messages());
  }
  idle.idle_costs_ = {};
  idle.has_idle_costs_ = false;
  return idle;
}

Nanoseconds TimeModel::sharing(Collective collective, Bytes bytes) const {
  const std::optional<CostModel>& idle = idle_costs_[static_cast<std::size_t>(collective)];
  if (!idle || bytes == 0) return 0;
  return std::max(collective_time(collective, bytes) - queueing_ - (*idle)(bytes), 0.0);
}

// A whole exchange in `rounds_` is measured only while no layer runs.
Nanoseconds TimeModel::bucket_sharing(std::size_t begin, std::size_t end) const {
  if (!has_idle_costs_ || rounds_) return 0;
  const Bytes sent = wire_bytes(begin, end);
  if (wire_.spec().bits == 0)
    return wire_.messages() * sharing(collective(), sent / wire_.messages());
  const int ranks = ranks_.value_or(1);
  const Bytes share = share_bytes(wire_, sent, ranks);
  return sharing(Collective::kAllToAll, share * ranks) + sharing(Collective::kAllGather, share);
}

TimeModel TimeModel::with_scaled_costs(double factor, Nanoseconds bucket_ns) const {
  TimeModel worse = *this;
  worse.bucket_queueing_ *= factor;
  if (rounds_) worse.rounds_ = raised_cost(*rounds_, factor, bucket_ns);
  worse.transfer_ = raised_cost(transfer_, factor, bucket_ns / wire_.messages());
  worse.reduce_ = raised_cost(reduce_, factor, 0);
  worse.gather_ = raised_cost(gather_, factor, 0);
  worse.fill_ = raised_cost(fill_, 1, bucket_ns);
  return worse;
}

void TimeModel::add_bucket_latency() {
  CostModel& cost = rounds_ ? *rounds_ : transfer_;
  cost = raised_cost(cost, 1, bucket_latency_ / wire_.messages());
}

void TimeModel::add_queueing(Nanoseconds time) {
  queueing_ += time;
  bucket_queueing_ += time * collectives_per_bucket();
  add_latency(time);
}

void TimeModel::add_latency(Nanoseconds time) {
  for (std::optional<CostModel>& cost : costs_) {
    if (cost) cost = raised_cost(*cost, 1, time);
  }
  CostModel& cost = rounds_ ? *rounds_ : transfer_;
  cost = raised_cost(cost, 1, time * collectives_per_bucket() / wire_.messages());
}

}  // namespace mergewise
