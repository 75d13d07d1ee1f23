// SPDX-License-Identifier: Apache-2.0
#include "bench/diagnose/causes.hpp"

#include "bench/core/error.hpp"

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

struct CauseNames {
  const char* key;
  const char* words;
};
constexpr std::array<CauseNames, kCauses.size()> kCauseNames{{
    {"late_rank", "late rank"},
    {"earlier_buckets", "earlier buckets"},
    {"other_collectives", "other collectives"},
    {"last_transfer", "last transfer"},
    {"compression", "compression"},
    {"packing", "packing"},
    {"next_forward", "next forward pass"},
    {"not_started", "nothing running"},
}};

bool begins_earlier(const Stall& a, const Stall& b) { return a.begin < b.begin; }

// Where candidates overlap, the one that began first keeps the time.
std::vector<Stall> made_disjoint(std::vector<Stall> candidates) {
  std::ranges::stable_sort(candidates, begins_earlier);
  std::vector<Stall> disjoint;
  for (Stall next : candidates) {
    if (!disjoint.empty()) next.begin = std::max(next.begin, disjoint.back().end);
    if (next.end > next.begin) disjoint.push_back(next);
  }
  return disjoint;
}

// Moves the time that the candidates cover from `open` to `stalls`.
void claim(std::vector<Stall> candidates, std::vector<TimeRange>& open,
           std::vector<Stall>& stalls) {
  std::vector<TimeRange> covered;
  auto first = open.cbegin();
  for (const Stall& candidate : made_disjoint(std::move(candidates))) {
    while (first != open.cend() && first->second <= candidate.begin) ++first;
    for (auto gap = first; gap != open.cend() && gap->first < candidate.end; ++gap) {
      stalls.push_back({candidate.cause, std::max(candidate.begin, gap->first),
                        std::min(candidate.end, gap->second), candidate.bucket});
    }
    covered.emplace_back(candidate.begin, candidate.end);
  }
  open = difference(open, union_of(std::move(covered)));
}

// The candidates of each cause, in the order of precedence.
std::array<std::vector<Stall>, 6> candidates_of(const RankStep& step) {
  std::vector<Stall> copies;
  std::vector<Stall> known;
  for (const Stall& stall : step.known) {
    const bool copy = stall.cause == Cause::kCompression || stall.cause == Cause::kPacking;
    (copy ? copies : known).push_back(stall);
  }
  std::vector<Stall> last;
  std::vector<Stall> late;
  std::vector<Stall> earlier;
  std::vector<Stall> others;
  for (std::size_t i = 0; i < step.buckets.size(); ++i) {
    const BucketTimes& bucket = step.buckets[i];
    late.push_back({Cause::kLateRank, bucket.late.first, bucket.late.second, i});
    if (i + 1 < step.buckets.size()) {
      earlier.push_back({Cause::kEarlierBuckets, bucket.start, bucket.end, i});
    } else {
      const Nanoseconds begin = bucket.transfer ? bucket.end - *bucket.transfer : bucket.start;
      last.push_back({Cause::kLastTransfer, begin, bucket.end, i});
    }
  }
  others.reserve(step.other_collectives.size());
  for (const auto& [begin, end] : step.other_collectives) {
    others.push_back({Cause::kOtherCollectives, begin, end});
  }
  return {std::move(copies), std::move(known),   std::move(last),
          std::move(late),   std::move(earlier), std::move(others)};
}

}  // namespace

const char* name_of(Cause cause) { return kCauseNames[static_cast<std::size_t>(cause)].key; }
const char* words_for(Cause cause) { return kCauseNames[static_cast<std::size_t>(cause)].words; }

void match_ranks(std::span<RankStep> ranks) {
  if (ranks.empty()) return;
  const std::size_t count = ranks.front().buckets.size();
  for (const RankStep& rank : ranks) {
    MERGEWISE_CHECK(rank.buckets.size() == count, "all ranks have the same buckets");
  }
  for (std::size_t i = 0; i < count; ++i) {
    const BucketTimes& first = ranks.front().buckets[i];
    Nanoseconds transfer = first.end - first.start;
    Nanoseconds all_ready = first.ready;
    for (const RankStep& rank : ranks) {
      transfer = std::min(transfer, rank.buckets[i].end - rank.buckets[i].start);
      all_ready = std::max(all_ready, rank.buckets[i].ready);
    }
    for (RankStep& rank : ranks) {
      rank.buckets[i].transfer = transfer;
      rank.buckets[i].late = {rank.buckets[i].ready, all_ready};
    }
  }
}

TimeRange tail_of(const RankStep& step) {
  MERGEWISE_CHECK(!step.buckets.empty(), "a step with a tail has a bucket");
  TimeRange tail{step.buckets.back().ready, step.buckets.back().ready};
  for (const BucketTimes& bucket : step.buckets) tail.second = std::max(tail.second, bucket.end);
  return tail;
}

Cause Exposure::largest() const {
  return *std::ranges::max_element(kCauses, [this](Cause a, Cause b) { return of(a) < of(b); });
}

Exposure explain_exposed(const RankStep& step, std::vector<TimeRange> exposed) {
  std::vector<TimeRange> open = union_of(std::move(exposed));
  Exposure exposure;
  exposure.exposed_ns = length(open);
  for (std::vector<Stall>& candidates : candidates_of(step)) {
    claim(std::move(candidates), open, exposure.stalls);
  }
  for (const auto& [begin, end] : open) exposure.stalls.push_back({Cause::kNotStarted, begin, end});
  std::ranges::sort(exposure.stalls, begins_earlier);
  for (const Stall& stall : exposure.stalls) {
    exposure.by_cause[static_cast<std::size_t>(stall.cause)] += stall.end - stall.begin;
  }
  return exposure;
}

}  // namespace mergewise
