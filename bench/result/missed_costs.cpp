// SPDX-License-Identifier: Apache-2.0
#include "bench/result/missed_costs.hpp"

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

struct MissLimits {
  double factor;
  double share_of_step;
};

std::optional<MissedCost> if_missed(Nanoseconds assumed, Nanoseconds took, Nanoseconds step,
                                    MissLimits limits) {
  const double share = std::abs(assumed - took) / step;
  const bool is_far = std::max(assumed, took) >= limits.factor * std::min(assumed, took);
  if (!is_far || !(share > limits.share_of_step)) return std::nullopt;
  return MissedCost{.assumed_ns = assumed, .took_ns = took, .share_of_step = share};
}

}  // namespace

std::optional<MissedCost> missed_compressor_cost(const CaseRecord& record, const Profile& profile,
                                                 bool copies_buckets) {
  const auto& planned = record.timed.compression;
  if (!planned || planned->simulated || !record.timed.summary || record.recorded.spans.empty())
    return std::nullopt;
  Nanoseconds given = planned->planned_compress_ns + planned->planned_decompress_ns;
  if (copies_buckets)
    given += profile.pack(planned->dense_bytes) + profile.unpack(planned->dense_bytes);
  Nanoseconds took = 0;
  for (const MeasuredSpan& span : record.recorded.spans) {
    if (span.activity == "pack" || span.activity == "unpack") took += span.end - span.begin;
  }
  return if_missed(given, took, record.timed.summary->median, {.factor = 2, .share_of_step = 0.1});
}

std::optional<MissedCost> missed_link_cost(const CaseRecord& record) {
  if (!record.recorded.collectives_ns || !record.predicted.step_ns || !record.timed.summary)
    return std::nullopt;
  if (std::abs(record.predicted.parts.busy_ns - *record.recorded.collectives_ns) <
      kCollectivesJitter)
    return std::nullopt;
  return if_missed(record.predicted.parts.busy_ns, *record.recorded.collectives_ns,
                   record.timed.summary->median, {.factor = 1.5, .share_of_step = 0.05});
}

}  // namespace mergewise
