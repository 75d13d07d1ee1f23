// SPDX-License-Identifier: Apache-2.0
// Connects the ranks that a run measures on, and builds the replays that they execute.
#pragma once

#include "bench/measure/calibration/rank_group.hpp"
#include "bench/measure/run/memory_need.hpp"
#include "bench/measure/run/records.hpp"
#include "bench/measure/terminal/progress.hpp"

#include <list>
#include <memory>

namespace mergewise {

/// A replayer and what it runs. All members are null on ranks that take no part.
struct Replay {
  std::shared_ptr<Compute> compute;
  std::unique_ptr<Communicator> slowed{};  ///< wraps the real network, if the job slows it
  std::unique_ptr<StreamCompressor> stream_compressor{};  ///< also null without compression
  std::unique_ptr<BlockCompressor> block_compressor{};    ///< takes its place for int8 and int4
  std::unique_ptr<Replayer> replayer{};
  const EmulatedLink* link = nullptr;
};

/// All ranks must make the same calls. It must be destroyed before the control plane disconnects.
class Testbed {
 public:
  /// All references must outlive this object.
  Testbed(const RunSettings& run, ControlPlane& all, NetworkOptions network, Backend& own);

  /// Throws BackendError unless every set fits into memory. No rank allocates before all have
  /// checked.
  void check_memory();
  /// Checks one set on this many running ranks, and does not communicate.
  void check_memory(const GradientMemory& gradients, const std::vector<LayerWork>& layers,
                    int ranks);

  /// Chooses and connects this many running ranks, for all later calls. Surveying their links takes
  /// a part of `time_ns`.
  void connect(int ranks, Nanoseconds time_ns);
  [[nodiscard]] int ranks() const { return static_cast<int>(site_.hosts.size()); }
  [[nodiscard]] RankGroup& group() { return groups_.back(); }
  /// Returns whether times on these ranks say anything about performance.
  [[nodiscard]] bool has_clock() const;
  /// Returns how many ranks of a host sum their gradients before the set's compressor sends them.
  [[nodiscard]] int ranks_per_sender(const CaseSet& set) {
    return static_cast<int>(group().topology(set.compressor).ranks_each());
  }
  /// Returns where the cases of a set run.
  [[nodiscard]] Site site_of(const CaseSet& set, const Profile& profile);

  /// An emulated link gets the set's network, also for the replays that exist already.
  [[nodiscard]] Replay make_replay(const CaseSet& set);
  /// Adds a copy of each planned strategy for each setting of `nccl_sweep`. Returns a replay for
  /// each setting, which shares the compute of `replay`.
  [[nodiscard]] std::vector<Replay> add_swept_cases(PlannedSet& set, const Replay& replay);

  /// Shows the phase, and has failure messages name it.
  void announce(const std::string& phase);

  const RunSettings& settings;
  PlacedRanks control;
  Backend& backend;
  Progress progress;

 private:
  [[nodiscard]] Replay replay_over(const CaseSet& set, std::shared_ptr<Compute> compute,
                                   const Connection& connection, const RunConfig::Nccl& nccl);
  [[nodiscard]] bool oversubscribed(int ranks);

  NetworkOptions network_;
  std::list<RankGroup> groups_;    // Earlier ones stay connected until the run ends.
  std::vector<Connection> sweep_;  // by setting; empty ones for settings without an effect
  Site site_;
};

/// Returns why one of the config's compressors cannot run on these ranks, or "" if all can. All
/// ranks must call this, and they get the same text.
[[nodiscard]] std::string unsupported_topology(const RunSettings& settings, ControlPlane& control);

}  // namespace mergewise
