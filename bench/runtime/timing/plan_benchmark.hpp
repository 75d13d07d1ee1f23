// SPDX-License-Identifier: Apache-2.0
// Benchmarks several bucketing plans of one workload against each other. Each plan is verified and
// warmed up. Their timed blocks are then interleaved in a recorded random order. Timelines come
// from these blocks, or from a second pass where recording them would affect the times. Cases with
// the same plan share its verification and its timeline, but each has its own samples.
#pragma once

#include "bench/distributed/control/control_plane.hpp"
#include "bench/runtime/timing/benchmark_case.hpp"

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

namespace mergewise {

struct BenchmarkResult {
  std::vector<BenchmarkCaseResult> cases;
  std::vector<Nanoseconds> compute_alone_ns;  ///< of the slowest rank
  std::vector<double> compute_balances{};     ///< Lockstep::balance() of each of its blocks
  /// The median of real compute alone in each round, and that of its forward time if it is known.
  std::vector<Nanoseconds> compute_alone_rounds_ns{};
  std::vector<Nanoseconds> compute_alone_forward_ns{};  ///< of the first step of each block
  std::vector<Nanoseconds> compute_alone_backward_ns{};
  std::vector<Nanoseconds> unpaced_compute_ns{};  ///< the same without an eager host, if it has one
  std::vector<std::size_t> order;  ///< the case of each measured block, in running order
  bool interrupted = false;        ///< by a signal
  bool out_of_budget = false;
};

struct BenchmarkProgress {
  std::string phase;             ///< "verifying", "warming up", "measuring", "spans"
  Nanoseconds time_left_ns = 0;  ///< upper estimate for this benchmark
};
/// Called after every block, on every rank, with what is known so far.
using BenchmarkObserver = std::function<void(const BenchmarkProgress&, const BenchmarkResult&)>;

/// Runs the benchmark. All ranks of the control plane must call it. Ranks beyond those that the
/// cases use pass no replayer and only follow. All ranks make the same decisions, because these
/// depend only on exchanged numbers and on equal rules and seeds. Throws VerificationError that
/// names the rank if ranks disagree about a plan, and BackendError if a rank or a collective fails.
[[nodiscard]] BenchmarkResult benchmark_plans(ControlPlane& control, Replayer* replayer,
                                              const std::vector<BenchmarkCase>& cases,
                                              const BenchmarkSettings& settings,
                                              const BenchmarkObserver& observer);

}  // namespace mergewise
