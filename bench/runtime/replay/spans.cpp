// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/spans.hpp"

#include "bench/core/error.hpp"
#include "bench/runtime/replay/exchange.hpp"
#include "bench/stats/summary.hpp"
#include "bench/stats/time_ranges.hpp"

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>

namespace mergewise {
namespace {

// Clock readings of one span as doubles on rank 0's clock.
struct Timed {
  Lane lane;
  Activity activity;
  std::size_t index;
  double begin;
  double end;
  Stage stage;
  bool paced_by_host;
};

struct TimedIteration {
  double begin = 0;
  double end = 0;
  std::vector<Timed> spans;
};

// Counted from `origin` (a stamp of rank 0), so that doubles hold nanoseconds exactly.
TimedIteration on_common_clock(const RankStamps& rank, const IterationStamps& stamps,
                               Stamp origin) {
  const double offset = offset_at(rank, stamps.begin);
  const auto shift = [&](Stamp stamp) { return static_cast<double>(stamp - origin) - offset; };
  TimedIteration result{shift(stamps.begin), shift(stamps.end), {}};
  for (const StampedSpan& span : stamps.spans) {
    result.spans.push_back({span.lane, span.activity, span.index, shift(span.begin),
                            shift(span.end), span.stage, span.paced_by_host});
  }
  return result;
}

// Returns the stages of the transfer it.spans[whole], as far as they lie after its wait.
std::vector<MeasuredStage> stages_before(const TimedIteration& it, std::size_t whole,
                                         double arrived) {
  std::size_t first = whole;
  while (first > 0 && it.spans[first - 1].stage != Stage::kWhole) --first;
  std::vector<MeasuredStage> stages;
  for (std::size_t i = first; i < whole; ++i) {
    const Timed& span = it.spans[i];
    stages.push_back({name_of(span.stage), std::max(span.begin, arrived) - it.begin,
                      std::max(span.end, arrived) - it.begin});
  }
  return stages;
}

// The spans of one rank's iteration from its own start. `arrivals`: for each span, when its last
// rank began it.
std::vector<MeasuredSpan> spans_of(int rank, const TimedIteration& it,
                                   const std::vector<double>& arrivals) {
  std::vector<MeasuredSpan> spans;
  const auto add = [&](const Timed& span, const char* activity, double begin, double end) {
    if (end > begin) {
      spans.push_back({rank, span.lane, activity, span.index, begin - it.begin, end - it.begin});
    }
  };
  std::vector<TimeRange> transfers;
  for (const Timed& span : it.spans) {
    if (span.activity == Activity::kTransfer) transfers.emplace_back(span.begin, span.end);
  }
  transfers = union_of(std::move(transfers));
  for (std::size_t i = 0; i < it.spans.size(); ++i) {
    const Timed& span = it.spans[i];
    if (span.stage != Stage::kWhole) continue;
    if (span.paced_by_host) {
      // The device may have been idle at any time within this span, so no transfer counts as hidden
      // behind it.
      for (const auto& [begin, end] : difference({{span.begin, span.end}}, transfers))
        add(span, name_of(span.activity), begin, end);
      continue;
    }
    if (span.activity != Activity::kTransfer) {
      add(span, name_of(span.activity), span.begin, span.end);
      continue;
    }
    const double arrived = std::clamp(arrivals[i], span.begin, span.end);
    add(span, "wait", span.begin, arrived);
    add(span, name_of(span.activity), arrived, span.end);
    if (span.end > arrived) spans.back().stages = stages_before(it, i, arrived);
  }
  return spans;
}

std::vector<TimeRange> stretches_of(const std::vector<MeasuredSpan>& spans,
                                    const std::vector<std::string>& activities) {
  std::vector<TimeRange> stretches;
  for (const MeasuredSpan& span : spans) {
    if (std::find(activities.begin(), activities.end(), span.activity) != activities.end()) {
      stretches.emplace_back(span.begin, span.end);
    }
  }
  return union_of(std::move(stretches));
}

void add_breakdown(Breakdown& sum, const std::vector<MeasuredSpan>& spans, double length_ns) {
  const auto compute = stretches_of(spans, {"forward", "backward"});
  const auto communication = stretches_of(spans, {"wait", "transfer"});
  const auto labels = label_time(0, length_ns,
                                 {{"compute", compute},
                                  {"pack", stretches_of(spans, {"pack", "unpack"})},
                                  {"update", {}},
                                  {"transfer", stretches_of(spans, {"transfer"})},
                                  {"wait", stretches_of(spans, {"wait"})}});
  if (sum.labels_ns.empty()) {
    for (const auto& [label, time] : labels) sum.labels_ns.emplace_back(label, 0.0);
  }
  for (std::size_t i = 0; i < labels.size(); ++i) sum.labels_ns[i].second += labels[i].second;
  const double busy = length(communication);
  const double exposed = length(
      difference(communication, stretches_of(spans, {"forward", "backward", "pack", "unpack"})));
  sum.iteration_ns += length_ns;
  sum.busy_ns += busy;
  sum.exposed_ns += exposed;
  sum.hidden_ns += busy - exposed;
}

void divide(Breakdown& sum, double count) {
  for (auto& [label, time] : sum.labels_ns) time /= count;
  for (double* value : {&sum.iteration_ns, &sum.busy_ns, &sum.exposed_ns, &sum.hidden_ns}) {
    *value /= count;
  }
}

std::vector<double> last_arrivals(const std::vector<TimedIteration>& of_ranks) {
  std::vector<double> arrivals;
  for (const Timed& span : of_ranks.front().spans) arrivals.push_back(span.begin);
  for (const TimedIteration& it : of_ranks) {
    for (std::size_t i = 0; i < arrivals.size(); ++i) {
      arrivals[i] = std::max(arrivals[i], it.spans.at(i).begin);
    }
  }
  return arrivals;
}

struct RecordedIteration {
  Nanoseconds length_ns = 0;                       // on the slowest rank
  std::vector<std::vector<MeasuredSpan>> spans{};  // by rank
  std::vector<Nanoseconds> lengths_ns{};           // by rank
  Breakdown breakdown{};                           // mean over the ranks
};

RecordedIteration recorded_iteration(const std::vector<RankStamps>& ranks, std::size_t index) {
  const Stamp origin = ranks[0].iterations[0].begin;
  RecordedIteration recorded;
  std::vector<TimedIteration> of_ranks;
  for (const RankStamps& rank : ranks) {
    of_ranks.push_back(on_common_clock(rank, rank.iterations.at(index), origin));
    recorded.lengths_ns.push_back(of_ranks.back().end - of_ranks.back().begin);
  }
  recorded.length_ns = std::ranges::max(recorded.lengths_ns);
  const auto arrivals = last_arrivals(of_ranks);
  for (std::size_t r = 0; r < ranks.size(); ++r) {
    recorded.spans.push_back(spans_of(ranks[r].rank, of_ranks[r], arrivals));
    add_breakdown(recorded.breakdown, recorded.spans[r], recorded.lengths_ns[r]);
  }
  divide(recorded.breakdown, static_cast<double>(ranks.size()));
  return recorded;
}

// Returns the time that is too short to tell two iterations apart.
Nanoseconds negligible_time(const std::vector<RecordedIteration>& recorded) {
  // Waking a thread can take this long.
  constexpr Nanoseconds kWakeUp = 500e3;
  // A pause within this share of the communication changes the hidden share by at most 5 points.
  constexpr double kShareOfCommunication = 0.05;
  Nanoseconds busy = std::numeric_limits<double>::infinity();
  for (const RecordedIteration& one : recorded) busy = std::min(busy, one.breakdown.busy_ns);
  return std::max(kShareOfCommunication * busy, kWakeUp);
}

// Drops the iterations that are not as long as the timed steps, but keeps the closest. Returns
// whether that is as long.
bool keep_usual_lengths(std::vector<RecordedIteration>& recorded, const TypicalStep& timed) {
  // Recording itself takes some time.
  constexpr double kShareOfStep = 0.005;
  const auto distance = [&](const RecordedIteration& one) {
    return std::abs(one.length_ns - timed.median_ns);
  };
  const Nanoseconds allowed =
      std::max({timed.noise_ns, kShareOfStep * timed.median_ns, negligible_time(recorded)});
  const Nanoseconds least = distance(*std::ranges::min_element(recorded, {}, distance));
  std::erase_if(recorded, [&](const RecordedIteration& one) {
    return distance(one) > std::max(allowed, least);
  });
  return least <= allowed;
}

// Drops the iterations that are not typical, but never all. Returns whether the rest is typical.
bool keep_typical(std::vector<RecordedIteration>& recorded, const TypicalStep& timed) {
  // An iteration of another length can confirm a hidden time too: its pause was exposed.
  std::vector<Nanoseconds> hidden_times;
  for (const RecordedIteration& one : recorded) hidden_times.push_back(one.breakdown.hidden_ns);
  const Nanoseconds allowed =
      std::max(negligible_time(recorded), timed.only_waits ? 0 : timed.noise_ns);
  const auto stands_alone = [&](const RecordedIteration& one) {
    const auto is_alike = [&](Nanoseconds hidden) {
      return std::abs(hidden - one.breakdown.hidden_ns) <= allowed;
    };
    return std::ranges::count_if(hidden_times, is_alike) < 2;
  };
  const bool has_usual_length = keep_usual_lengths(recorded, timed);
  if (std::ranges::all_of(recorded, stands_alone)) return false;
  std::erase_if(recorded, stands_alone);
  return has_usual_length;
}

constexpr std::size_t kSpanNumbers = 8;

}  // namespace

double offset_at(const RankStamps& rank, Stamp at) {
  const double span = static_cast<double>(rank.after.at - rank.before.at);
  if (span <= 0) return rank.before.offset_ns;
  const double part = static_cast<double>(at - rank.before.at) / span;
  return rank.before.offset_ns + part * (rank.after.offset_ns - rank.before.offset_ns);
}

void append_recording(std::vector<RankStamps>& ranks, const std::vector<RankStamps>& later) {
  MERGEWISE_CHECK(ranks.size() == later.size(), "the same ranks were recorded");
  for (std::size_t r = 0; r < ranks.size(); ++r) {
    RankStamps& all = ranks[r];
    all.counts_first = all.first_counted() == 0;
    for (std::size_t k = later[r].first_counted(); k < later[r].iterations.size(); ++k)
      all.iterations.push_back(later[r].iterations[k]);
    all.after = later[r].after;
  }
}

std::string encode(const RankStamps& stamps) {
  const std::vector<double> clock{stamps.before.offset_ns, stamps.before.error_ns,
                                  stamps.after.offset_ns, stamps.after.error_ns};
  std::vector<Stamp> values{stamps.rank, stamps.before.at, stamps.after.at};
  for (const IterationStamps& it : stamps.iterations) {
    values.insert(values.end(), {it.begin, it.end, static_cast<Stamp>(it.spans.size())});
    for (const StampedSpan& span : it.spans) {
      values.insert(values.end(), {static_cast<Stamp>(span.lane), static_cast<Stamp>(span.activity),
                                   static_cast<Stamp>(span.index), span.begin, span.end,
                                   static_cast<Stamp>(span.stage),
                                   static_cast<Stamp>(span.paced_by_host), span.slowed_by});
    }
  }
  return to_bytes(clock) + to_bytes(values);
}

RankStamps decode(std::string_view bytes) {
  constexpr std::size_t kClockBytes = 4 * sizeof(double);
  MERGEWISE_CHECK(bytes.size() >= kClockBytes + 3 * sizeof(Stamp), "stamps are complete");
  const auto clock = from_bytes<double>(bytes.substr(0, kClockBytes));
  const auto values = from_bytes<Stamp>(bytes.substr(kClockBytes));
  RankStamps result;
  result.rank = static_cast<int>(values[0]);
  result.before = {values[1], clock[0], clock[1]};
  result.after = {values[2], clock[2], clock[3]};
  for (std::size_t at = 3; at + 3 <= values.size();) {
    IterationStamps it{values[at], values[at + 1], {}};
    const auto count = static_cast<std::size_t>(values[at + 2]);
    at += 3;
    MERGEWISE_CHECK(count <= (values.size() - at) / kSpanNumbers, "stamps are complete");
    for (std::size_t i = 0; i < count; ++i, at += kSpanNumbers) {
      it.spans.push_back({static_cast<Lane>(values[at]), static_cast<Activity>(values[at + 1]),
                          static_cast<std::size_t>(values[at + 2]), values[at + 3], values[at + 4],
                          static_cast<Stage>(values[at + 5]), values[at + 6] != 0, values[at + 7]});
    }
    result.iterations.push_back(std::move(it));
  }
  return result;
}

SpanSummary summarize_spans(const std::vector<RankStamps>& ranks,
                            std::optional<TypicalStep> timed) {
  MERGEWISE_CHECK(!ranks.empty() && !ranks[0].iterations.empty(), "there are stamps");
  std::vector<RecordedIteration> recorded;
  for (std::size_t k = ranks[0].first_counted(); k < ranks[0].iterations.size(); ++k)
    recorded.push_back(recorded_iteration(ranks, k));
  SpanSummary summary;
  if (timed) summary.is_typical = keep_typical(recorded, *timed);
  for (const RecordedIteration& one : recorded) {
    for (std::size_t r = 0; r < ranks.size(); ++r)
      add_breakdown(summary.breakdown, one.spans[r], one.lengths_ns[r]);
    summary.iterations_ns.push_back(one.length_ns);
  }
  divide(summary.breakdown, static_cast<double>(recorded.size() * ranks.size()));
  for (const RankStamps& rank : ranks) {
    summary.breakdown.clock_error_ns =
        std::max({summary.breakdown.clock_error_ns, rank.before.error_ns, rank.after.error_ns});
  }
  std::ranges::stable_sort(recorded, {}, &RecordedIteration::length_ns);
  for (const std::vector<MeasuredSpan>& of_rank : recorded[(recorded.size() - 1) / 2].spans)
    summary.spans.insert(summary.spans.end(), of_rank.begin(), of_rank.end());
  return summary;
}

std::string encode_summary(const SpanSummary& summary) {
  // A new member of Breakdown does not compile until it is named here.
  const auto& [labels, iteration, busy, exposed, hidden, observer, clock_error] = summary.breakdown;
  std::string bytes = to_bytes(std::vector<double>{iteration, busy, exposed, hidden, observer,
                                                   clock_error, summary.is_typical ? 1.0 : 0.0});
  for (const auto& [label, time] : labels)
    bytes += to_bytes(std::vector<double>{time}) + label + '\n';
  return bytes;
}

SpanSummary decode_summary(std::string_view bytes) {
  const auto next_number = [&bytes] {
    const double number = from_bytes<double>(bytes.substr(0, sizeof(double))).at(0);
    bytes.remove_prefix(sizeof(double));
    return number;
  };
  SpanSummary summary;
  auto& [labels, iteration, busy, exposed, hidden, observer, clock_error] = summary.breakdown;
  for (Nanoseconds* time : {&iteration, &busy, &exposed, &hidden, &observer, &clock_error})
    *time = next_number();
  summary.is_typical = next_number() > 0;
  while (!bytes.empty()) {
    const Nanoseconds time = next_number();
    const std::size_t end = bytes.find('\n');
    MERGEWISE_CHECK(end != std::string_view::npos, "a summary is complete");
    labels.emplace_back(bytes.substr(0, end), time);
    bytes.remove_prefix(end + 1);
  }
  return summary;
}

Nanoseconds collectives_time(const std::vector<RankStamps>& ranks) {
  MERGEWISE_CHECK(!ranks.empty() && !ranks[0].iterations.empty(), "there are stamps");
  const std::vector<StampedSpan>& spans = ranks[0].iterations[0].spans;
  Stamp total = 0;
  for (std::size_t i = 0; i < spans.size(); ++i) {
    if (spans[i].activity != Activity::kTransfer || spans[i].stage != Stage::kWhole) continue;
    Stamp shortest = std::numeric_limits<Stamp>::max();
    for (const RankStamps& rank : ranks) {
      for (const IterationStamps& iteration : rank.iterations) {
        const StampedSpan& span = iteration.spans.at(i);
        shortest = std::min(shortest, span.end - span.begin - span.slowed_by);
      }
    }
    total += shortest;
  }
  return static_cast<Nanoseconds>(total) + slowed_time(ranks);
}

Nanoseconds slowed_time(const std::vector<RankStamps>& ranks) {
  Stamp total = 0;
  std::size_t count = 0;
  for (const RankStamps& rank : ranks) {
    for (const IterationStamps& iteration : rank.iterations) {
      for (const StampedSpan& span : iteration.spans) total += span.slowed_by;
      ++count;
    }
  }
  return count == 0 ? 0 : static_cast<Nanoseconds>(total) / static_cast<double>(count);
}

}  // namespace mergewise
