// SPDX-License-Identifier: Apache-2.0
// Measures the bandwidth and latency between pairs of hosts. Links that look bad are measured
// again, so that noise is not reported as a problem.
#pragma once

#include "bench/measure/cluster_check/host_list.hpp"
#include "bench/measure/cluster_check/pair_probe.hpp"
#include "bench/measure/cluster_check/probe_rounds.hpp"
#include "bench/result/host_records.hpp"
#include "bench/runtime/backend/backend.hpp"

#include <functional>
#include <vector>

namespace mergewise {

struct LinkSurvey {
  std::vector<LinkRate> links;
  std::vector<Finding> findings;  ///< bad links, and what there was no time for
};

/// The measurements of one round, and the fraction of the survey's time that has been used after
/// it.
struct RoundTimes {
  std::vector<PairTimes> pairs;
  double spent = 0;
};

/// Runs `measure` on the rounds within three quarters of the time. It then measures each doubtful
/// link again while all others are idle, and keeps the best values.
[[nodiscard]] LinkSurvey survey_links(const std::vector<std::string>& hosts,
                                      const std::vector<Round>& rounds,
                                      const std::function<RoundTimes(const Round&)>& measure);

struct SurveyLimits {
  Bytes largest = 0;  ///< the maximum size of a transfer
  Nanoseconds time_ns = 0;
  std::function<bool()> stop_requested;  ///< If it is true on any rank, all ranks stop.
};

/// Runs that survey between the first ranks of the hosts, with a separate connection for each pair.
/// All ranks must call this, and they get the same result. The caller must have checked
/// connectivity. Throws BackendError, naming both hosts, if a pair fails.
[[nodiscard]] LinkSurvey survey_links(ControlPlane& control, Backend& backend,
                                      const NetworkOptions& network, const HostList& hosts,
                                      const std::vector<Round>& rounds, const SurveyLimits& limits);

/// Runs the short survey that precedes a calibration, which covers only neighbours in `ring`. It
/// takes at most 15 s, and at most a tenth of `budget_ns` unless that is 0. Nothing is measured on
/// a single host, on an emulated link, or if the times are meaningless. The ring's own findings
/// and NCCL's fallback to sockets come first. All ranks must call this, and all but rank 0 get an
/// empty survey.
[[nodiscard]] LinkSurvey survey_neighbours(ControlPlane& control, Backend& backend,
                                           const NetworkOptions& network, const HostList& hosts,
                                           const Connection& ring, Nanoseconds budget_ns,
                                           const std::function<bool()>& stop_requested);

}  // namespace mergewise
