// SPDX-License-Identifier: Apache-2.0
// Finds the optimal plan if only transfers cost time. Let f_i be the earliest time at which the
// first i nonempty tensors have been sent. Then f_i = min over j < i of max(f_j, R_i) + T(S_i -
// S_j), where R are the ready times, S the prefix sums of bytes, and T the collective's cost. Times
// count from the start of the backward pass.
//
// The last bucket of a plan for i tensors holds the tensors j + 1 to i for some j. Finishing the
// first j tensors earlier never hurts, so the best plan for a prefix is part of a best plan for all
// tensors. f is non-decreasing because T is: removing tensor i from a plan for i tensors gives a
// plan for i - 1 tensors that ends no later.
//
// The candidates j fall into two classes. If f_j <= R_i, the bucket starts at R_i, and the largest
// such j sends the fewest bytes. f and R are non-decreasing, so a pointer that only moves right
// finds it. For T = a + b M, every other j costs (f_j - b S_j) + a + b S_i. The best one has the
// smallest key in a window whose ends only move right. A monotonic deque tracks that minimum, and
// each tensor enters and leaves it once, which makes the search linear.
#include "bench/strategies/optimal.hpp"

#include "bench/strategies/explain.hpp"
#include "bench/strategies/optimal_costs.hpp"
#include "bench/strategies/optimal_idle.hpp"

namespace mergewise {
namespace {

/// Stores f and the start of the last bucket for every solved prefix. The nonempty tensors are
/// numbered 1..n. An empty tensor's backward time is part of the ready time of the next nonempty
/// one.
class Prefixes {
 public:
  explicit Prefixes(const TimeModel& model)
      : model_(model),
        end_(detail::useful_boundaries(model)),
        sent_(end_.size()),
        boundary_(end_.size()) {}

  /// Returns n + 1, since the empty prefix counts too. It is sent at time 0.
  [[nodiscard]] std::size_t size() const { return end_.size(); }
  [[nodiscard]] Nanoseconds ready(std::size_t i) const { return model_.ready(end_[i] - 1); }
  [[nodiscard]] Bytes bytes(std::size_t j, std::size_t i) const {
    return model_.bytes(end_[j], end_[i]);
  }
  [[nodiscard]] Nanoseconds transfer(std::size_t j, std::size_t i) const {
    return model_.transfer(end_[j], end_[i]);
  }
  [[nodiscard]] Bytes bytes(std::size_t i) const { return model_.bytes(0, end_[i]); }
  /// f_i, once settle(i, ...) was called; non-decreasing in i, since T is.
  [[nodiscard]] Nanoseconds sent(std::size_t i) const { return sent_[i]; }
  void settle(std::size_t i, Nanoseconds sent, std::size_t boundary) {
    sent_[i] = sent;
    boundary_[i] = boundary;
  }

  /// Returns the bucket boundaries of the best plan. All prefixes must be settled.
  [[nodiscard]] std::vector<std::size_t> ends() const {
    std::vector<std::size_t> ends;
    // Trailing empty tensors form their own bucket, which takes no time and delays no other.
    if (end_.back() < model_.tensor_count()) ends.push_back(model_.tensor_count());
    for (std::size_t i = size() - 1; i > 0; i = boundary_[i]) ends.push_back(end_[i]);
    return {ends.rbegin(), ends.rend()};
  }

 private:
  const TimeModel& model_;
  std::vector<std::size_t> end_;
  std::vector<Nanoseconds> sent_;
  std::vector<std::size_t> boundary_;
};

/// Moves `idle` to the largest j < i whose communication has ended when i is ready. It is the best
/// of all such j, because the bucket starts at R_i anyway and is then smallest. `idle` never
/// decreases.
void advance(std::size_t& idle, const Prefixes& prefixes, std::size_t i, Nanoseconds ready) {
  while (idle + 1 < i && prefixes.sent(idle + 1) <= ready) ++idle;
}

}  // namespace

namespace detail {

std::vector<std::size_t> optimal_ends_linear(const TimeModel& model, const LinearCost& line) {
  Prefixes prefixes(model);
  // The j that are still sending when i is ready cost f_j - b S_j + (a + b S_i): a sliding-window
  // minimum over (idle, i), kept with increasing keys in waiting[head, tail).
  std::vector<std::size_t> waiting(prefixes.size());
  std::size_t head = 0;
  std::size_t tail = 0;
  const auto key = [&](std::size_t j) {
    return prefixes.sent(j) - line.b_ns_per_byte * static_cast<double>(prefixes.bytes(j));
  };
  const auto transfer = [&](std::size_t j, std::size_t i) { return line.at(prefixes.bytes(j, i)); };

  std::size_t idle = 0;
  for (std::size_t i = 1; i < prefixes.size(); ++i) {
    const Nanoseconds ready = prefixes.ready(i);
    advance(idle, prefixes, i, ready);
    while (head < tail && waiting[head] <= idle) ++head;
    std::size_t best = idle;
    Nanoseconds sent = ready + transfer(idle, i);
    if (head < tail) {
      const std::size_t j = waiting[head];
      const Nanoseconds after_j = prefixes.sent(j) + transfer(j, i);
      if (after_j < sent) {
        best = j;
        sent = after_j;
      }
    }
    prefixes.settle(i, sent, best);
    const Nanoseconds new_key = key(i);
    while (head < tail && key(waiting[tail - 1]) > new_key) --tail;
    waiting[tail++] = i;
  }
  return prefixes.ends();
}

std::vector<std::size_t> optimal_ends_any_cost(const TimeModel& model) {
  Prefixes prefixes(model);
  std::size_t idle = 0;
  for (std::size_t i = 1; i < prefixes.size(); ++i) {
    const Nanoseconds ready = prefixes.ready(i);
    advance(idle, prefixes, i, ready);
    std::size_t best = idle;
    Nanoseconds sent = ready + prefixes.transfer(idle, i);
    // Tensor i is in the bucket for every j, and f_j only grows. Once f_j plus that tensor's
    // transfer is too late, so are all further j.
    const Nanoseconds min_transfer = prefixes.transfer(i - 1, i);
    for (std::size_t j = idle + 1; j < i && prefixes.sent(j) + min_transfer < sent; ++j) {
      const Nanoseconds after_j = prefixes.sent(j) + prefixes.transfer(j, i);
      if (after_j < sent) {
        best = j;
        sent = after_j;
      }
    }
    prefixes.settle(i, sent, best);
  }
  return prefixes.ends();
}

}  // namespace detail

namespace {

// The search gives every collective the time that it takes beside running layers.
std::vector<std::size_t> searched_ends(const TimeModel& model) {
  if (!model.only_transfers()) return detail::optimal_ends_general(model);
  const LinearCost* line = model.dense_line();
  return line != nullptr ? detail::optimal_ends_linear(model, *line)
                         : detail::optimal_ends_any_cost(model);
}

}  // namespace

MergePlan Optimal::do_plan(const Task& task) const {
  const TimeModel& model = task.model;
  std::vector<std::size_t> ends = searched_ends(model);
  if (model.has_idle_costs())
    ends = detail::best_improved(model, {ends, searched_ends(model.when_idle())});
  if (task.decisions != nullptr) *task.decisions = explain_by_toggling(model, ends);
  return plan_from_ends(id(), ends, model.collective());
}

}  // namespace mergewise
