// SPDX-License-Identifier: Apache-2.0
// Arranges the figures of a result with several numbers of ranks or several named networks. The
// screen and Markdown both print these tables.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// One workload's efficiency by network and ranks, or its samples per second if it has none.
struct ScalingGrid {
  struct Point {
    int ranks = 0;
    int running_ranks = 0;  ///< 0 in a simulation
    std::size_t job = 0;
  };
  struct Network {
    std::string name;
    std::string rate_and_latency;  ///< "10, 30.3us", or "" if they are unknown
    std::vector<Point> points{};
  };
  struct Line {
    std::string label;
    std::string compressor;
    std::vector<std::size_t> cases{};
    std::vector<std::vector<std::string>> cells{};  ///< by network and point: "77", ">46" or "-"
  };
  std::string workload;  ///< "densenet121, batch 256"
  bool has_efficiency = false;
  std::vector<Network> networks{};
  std::vector<Line> lines{};
};

/// The fastest strategy on the most ranks, for each workload, network and compressor.
struct ScalingLeaders {
  struct Line {
    std::size_t index = 0;  ///< the case
    std::vector<std::string> cells;
  };
  int ranks = 0;
  std::vector<std::string> header;  ///< The first two columns are text, and the others figures.
  std::vector<Line> lines{};
};

/// Returns whether these tables take the place of the overview of a run's jobs.
[[nodiscard]] bool has_scaling_tables(std::span<const CaseRecord> cases,
                                      const StrategyVerdict& verdict);
/// Returns none for more than two workloads.
[[nodiscard]] std::vector<ScalingGrid> scaling_grids(std::span<const CaseRecord> cases,
                                                     const StrategyVerdict& verdict);
[[nodiscard]] ScalingLeaders scaling_leaders(std::span<const CaseRecord> cases,
                                             const StrategyVerdict& verdict);

/// Returns "One rank takes 63.8 ms, for 4012 samples/s." for a result with one workload that has
/// such a case, and else "".
[[nodiscard]] std::string one_rank_sentence(std::span<const CaseRecord> cases,
                                            const StrategyVerdict& verdict);

}  // namespace mergewise
