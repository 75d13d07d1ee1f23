// SPDX-License-Identifier: Apache-2.0
// Times any case of a config on request, in any order and as often as it is asked for.
#pragma once

#include "bench/measure/run/set_preparer.hpp"
#include "bench/runtime/timing/timed_case.hpp"

#include <map>
#include <optional>

namespace mergewise {

struct StepOutcome {
  enum class Kind {
    kTimed,
    kUntimed,  ///< It was verified, on GPUs whose times mean nothing.
    kSkipped,
    kFailed,
  };
  Kind kind = Kind::kTimed;
  std::string reason{};               ///< why there are no times
  CaseRecord record{};                ///< of a timed case, with the steps of this request only
  bool is_fitted = false;             ///< This run adjusted the timed case's job to a ratio.
  std::optional<double> link_gbps{};  ///< of a timed case with a ratio
  std::string link_costs{};           ///< the digest of the costs of a timed case's named network

  /// Words why there are no times.
  [[nodiscard]] std::string text() const;
};

/// A case's costs and plan are made once, when it is first asked for. Only one set has buffers at a
/// time, so a case is verified and warmed up again after another set has run. All ranks must make
/// the same calls, which throw StoppedBySignal.
class StepReplay {
 public:
  /// Connects and calibrates the ranks. `testbed` must outlive this object.
  explicit StepReplay(Testbed& testbed);

  /// Times this many steps of the case with this index in list_single_cases(), and then records its
  /// overlap. A case that gave no times once keeps that outcome.
  [[nodiscard]] StepOutcome time(std::size_t index, std::int64_t steps);

 private:
  // A case of the loaded set. Its members refer to each other, so it must not be moved.
  struct LoadedCase {
    LoadedCase(Testbed& testbed, const PlannedSet& planned, const Replay& replay,
               const Budget& budget);

    BenchmarkSettings settings;
    const BenchmarkCase asked;
    Lockstep ranks;
    BenchmarkResult result{.cases = {BenchmarkCaseResult()}, .compute_alone_ns = {}, .order = {}};
    TimedCase timed;
  };

  [[nodiscard]] StepOutcome replay(std::size_t index, std::int64_t steps);
  void unload();
  const SetCosts& load(const CaseSet& single);
  const PlannedSet& plan(std::size_t index);
  [[nodiscard]] Samples take_samples(LoadedCase& loaded, std::int64_t steps);

  Testbed& testbed_;
  std::vector<CaseSet> singles_;
  const Budget budget_;
  SetPreparer preparer_;
  std::map<SetKey, SetCosts> costs_;
  std::map<std::size_t, PlannedSet> plans_;
  std::map<std::size_t, StepOutcome> without_times_;
  std::optional<SetKey> loaded_set_;
  std::optional<Replay> replay_;
  std::map<std::size_t, LoadedCase> loaded_cases_;  // They refer to `replay_`.
};

}  // namespace mergewise
