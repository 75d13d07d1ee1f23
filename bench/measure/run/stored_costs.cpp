// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/stored_costs.hpp"

#include "bench/result/missed_costs.hpp"

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

// Returns the case whose collectives come closest to the one message of a ratio, or null.
const CaseRecord* with_fewest_buckets(std::span<const CaseRecord> records) {
  const CaseRecord* fewest = nullptr;
  for (const CaseRecord& record : records) {
    const bool is_usable = record.recorded.collectives_ns && record.predicted.step_ns &&
                           record.predicted.parts.busy_ns > 0;
    if (is_usable && (fewest == nullptr ||
                      record.planned.plan.groups.size() < fewest->planned.plan.groups.size()))
      fewest = &record;
  }
  return fewest;
}

// Within a tenth, the profile describes the run. Its ratio has the merit of being the same each
// time.
bool is_same(Nanoseconds stored, Nanoseconds actual) {
  constexpr double kTolerance = 0.1;
  return std::abs(actual - stored) <= std::max(kTolerance * stored, kCollectivesJitter);
}

// Returns how many times as long as in the profile the ratio's message takes, or nothing if the
// set has only shown that the profile is wrong.
std::optional<double> factor_of_ratio(const SetRecords& of, std::span<const CaseRecord> records) {
  const CaseSet& set = of.set.asked;
  const bool of_compressed = set.job->ratio && set.job->ratio->of_compressed();
  const bool sends_that_message = set.compressor.id == "none" || of_compressed;
  const CaseRecord* const measured = with_fewest_buckets(records);
  if (measured == nullptr) return 1;
  const Nanoseconds stored = measured->predicted.parts.busy_ns;
  const Nanoseconds actual = measured->recorded.collectives_ns.value();
  if (is_same(stored, actual)) return 1;
  return sends_that_message ? std::optional(actual / stored) : std::nullopt;
}

}  // namespace

void check_stored_costs(const SetRecords& of, std::span<CaseRecord> records) {
  if (!of.set.costs.calibrations.empty() || records.empty()) return;
  // A modeled network's own times hold by definition, unless a case is machine_bound.
  const CaseSet& set = of.set.asked;
  const bool is_exact =
      of.settings.names_networks() || (set.shape.held && !set.job->costs.all_reduce);
  const bool has_ratio = records.front().set.comm_ratio.has_value();
  std::optional<double> factor = is_exact ? std::optional(1.0) : std::nullopt;
  if (has_ratio && !is_exact) factor = factor_of_ratio(of, records);
  for (CaseRecord& record : records) {
    if (!is_exact && missed_link_cost(record)) record.outcome.flags.add(Flag::kOtherLinkCosts);
    if (missed_compressor_cost(record, of.set.costs.profile, of.settings.copies_buckets))
      record.outcome.flags.add(Flag::kOtherCompressorCosts);
    if (factor == 1) continue;
    record.set.comm_ratio =
        factor ? std::optional(*factor * record.set.comm_ratio.value()) : std::nullopt;
    record.set.collective_latency_ns.reset();  // These are the profile's too.
    record.set.overlapped_latency_ns.reset();
  }
}

}  // namespace mergewise
