// SPDX-License-Identifier: Apache-2.0
// Holds the communicator of the first P ranks of a job, and the costs that were calibrated on it.
#pragma once

#include "bench/cost/cluster.hpp"
#include "bench/cost/wire.hpp"
#include "bench/loaders/job_network.hpp"
#include "bench/measure/calibration/calibrate.hpp"
#include "bench/result/result.hpp"
#include "bench/runtime/backend/backend.hpp"

#include <map>
#include <string>
#include <vector>

namespace mergewise {

struct RankGroup {
  int ranks = 1;  ///< Those that the calibrated costs describe. One GPU may emulate several.
  Connection connection;
  CollectiveCosts costs;                              ///< what was calibrated so far
  std::map<std::string, CompressorCost> compressors;  ///< calibrated costs by compressor label
  std::vector<Calibration> calibrations;              ///< one for each operation and variant
  DType grad_dtype = DType::kFloat32;                 ///< the dtype of all calibrations
  std::vector<std::string> places{""};        ///< by running rank; equal for the ranks of one host
  std::map<Collective, std::string> refused;  ///< why the library cannot run a collective

  [[nodiscard]] Communicator* communicator() const { return connection.communicator(); }
  /// Returns why one of the collectives cannot run, or "".
  [[nodiscard]] std::string refusal(const std::vector<Collective>& collectives) const {
    for (const Collective collective : collectives) {
      if (refused.contains(collective)) return refused.at(collective);
    }
    return "";
  }
  /// Returns why the compressor's messages cannot be sent, or "".
  [[nodiscard]] std::string refusal(const ChoiceConfig& compressor) const {
    const WireFormat wire(compressor_spec(compressor.id, compressor.options), size_of(grad_dtype));
    if (wire.spec().bits == 0) return refusal(std::vector{wire.collective()});
    return refusal(std::vector{Collective::kAllGather, topology(compressor).hierarchical()
                                                           ? Collective::kReduceScatter
                                                           : Collective::kAllToAll});
  }
  /// Returns how the compressor's exchange runs on these ranks. Throws like choose_topology().
  [[nodiscard]] Topology topology(const ChoiceConfig& compressor) const {
    return choose_topology(compressor_spec(compressor.id, compressor.options), places);
  }
};

/// Returns the times to which the job's collectives are held. Only a link takes `waits`.
[[nodiscard]] HeldNetwork held_network(const JobShape& shape, const LinkWaits& waits = {});

/// Returns why one of the compressors cannot run on ranks with these `places`, or "" if all can.
[[nodiscard]] std::string unsupported_topology(const std::vector<ChoiceConfig>& compressors,
                                               const std::vector<std::string>& places);

/// Returns the one of a compressor's costs that has this key in a profile, and creates it if
/// needed.
[[nodiscard]] CostModel& part_of(CompressorCost& cost, const std::string& key);

/// Fits the compressor's costs and stores them in the group under `label`. It stores nothing unless
/// all of its parts have points.
void store_costs(RankGroup& group, const std::string& label, const CompressorCosts& measured);

/// Fits the collective's costs and replaces those in the group. It uses a line or segments if they
/// fit well, and the points otherwise. A variant that reached less than a sixteenth of another
/// one's largest size is recorded but not used.
void store_costs(RankGroup& group, Collective collective, const MeasuredCosts& measured);

}  // namespace mergewise
