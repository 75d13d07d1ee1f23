// SPDX-License-Identifier: Apache-2.0
// Keeps the ranks in step while they run blocks of iterations. All ranks make the same decisions,
// because they decide only from numbers that they have exchanged.
#pragma once

#include "bench/distributed/control/control_plane.hpp"
#include "bench/runtime/replay/replayer.hpp"
#include "bench/runtime/replay/spans.hpp"

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace mergewise {

/// The length of blocks, and the time by which all must end. The ranks may compute different values
/// from their clocks, so rank 0's apply to all.
struct BlockSchedule {
  int block = 5;                   ///< maximum iterations between host synchronizations
  Nanoseconds block_limit_ns = 0;  ///< blocks are cut to last at most about this long; 0: no limit
  Stamp finish_by = 0;             ///< rank 0's clock; 0: no budget
};

/// All ranks of the control plane must make the same calls. Ranks that take no part pass no
/// replayer and only follow, and their plans are ignored. Only one thread may use this object.
class Lockstep {
 public:
  /// `stop_requested` may be empty.
  Lockstep(ControlPlane& control, Replayer* replayer, const BlockSchedule& schedule,
           std::function<bool()> stop_requested);

  /// Works as ControlPlane::combine(), and also shares the stop requests and rank 0's remaining
  /// budget.
  [[nodiscard]] std::string combine(const std::string& mine,
                                    const ControlPlane::Combiner& on_rank0);
  /// Runs a block after a barrier, and returns each iteration's maximum time over the ranks.
  [[nodiscard]] std::vector<Nanoseconds> run_block(PreparedPlan& plan, int iterations);
  /// Does the same without a graph, and adds this rank's timelines to `mine`.
  [[nodiscard]] std::vector<Nanoseconds> record_block(PreparedPlan& plan, int iterations,
                                                      bool watches_host, RankStamps& mine);
  /// Returns the mean time of a rank in the latest block, divided by the time that was returned.
  [[nodiscard]] double balance() const { return balance_; }
  /// Returns the maximum of Replayer::forward_times() over the ranks, for the latest block.
  [[nodiscard]] const std::vector<Nanoseconds>& forward_times() const { return forward_ns_; }
  struct Verified {
    Nanoseconds time_ns = 0;  ///< of the iteration alone, the longest of any rank
    std::string failure;      ///< "" or the error of the first rank that saw wrong sums
  };
  /// Runs one iteration with known gradients, and checks the results on all ranks.
  [[nodiscard]] Verified verify(PreparedPlan& plan);
  /// Estimates a timed step of a plan that has passed this verification. That may take a step.
  [[nodiscard]] Nanoseconds step_time(PreparedPlan& plan, const Verified& verified);
  /// Throws VerificationError, naming rank and label, where a rank has another hash than rank 0.
  void compare_hashes(const std::vector<std::uint64_t>& hashes,
                      const std::vector<std::string>& labels);

  [[nodiscard]] ControlPlane& control() { return control_; }
  [[nodiscard]] Replayer* replayer() const { return replayer_; }
  /// Sets the replayer for later calls.
  void use(Replayer* replayer) { replayer_ = replayer; }
  /// Returns the number of iterations in a full block.
  [[nodiscard]] int block() const { return schedule_.block; }
  /// Returns how many iterations of this duration fit into the block limit and into `max_ns`. That
  /// is at least two if block() allows it, so that one iteration does not follow a barrier.
  [[nodiscard]] int block_of(Nanoseconds iteration, Nanoseconds max_ns = 1e18) const;
  /// Returns whether any rank has asked to stop.
  [[nodiscard]] bool interrupted() const { return interrupted_; }
  /// Returns the remaining budget as of the last combine() or the construction, or 1e18 without a
  /// budget.
  [[nodiscard]] Nanoseconds remaining() const { return remaining_; }

 private:
  [[nodiscard]] Nanoseconds left() const;
  [[nodiscard]] std::vector<Nanoseconds> longest_of(std::vector<Nanoseconds> mine,
                                                    const PreparedPlan& plan, int iterations);

  ControlPlane& control_;
  Replayer* replayer_;
  BlockSchedule schedule_;  // rank 0's
  std::function<bool()> stop_requested_;
  std::vector<Stamp> stamps_;
  bool interrupted_ = false;
  double balance_ = 1;
  std::vector<Nanoseconds> forward_ns_;
  Nanoseconds remaining_;
};

}  // namespace mergewise
