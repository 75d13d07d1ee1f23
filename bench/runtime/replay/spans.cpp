// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/spans.hpp"

#include "bench/core/error.hpp"
#include "bench/core/median.hpp"
#include "bench/runtime/replay/exchange.hpp"
#include "bench/stats/summary.hpp"
#include "bench/stats/time_ranges.hpp"

#include <algorithm>
#include <cmath>
#include <limits>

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
TimedIteration counted_from(Stamp origin, const IterationStamps& stamps) {
  const auto shift = [&](Stamp stamp) { return static_cast<double>(stamp - origin); };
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
    if (std::ranges::contains(activities, span.activity)) {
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
  Nanoseconds length_ns = 0;          // on the slowest rank
  std::vector<MeasuredSpan> spans{};  // of all ranks
  Breakdown breakdown{};              // mean over the ranks
};

RecordedIteration recorded_iteration(const std::vector<RankStamps>& ranks, std::size_t index) {
  std::vector<TimedIteration> of_ranks;
  for (const RankStamps& rank : ranks)
    of_ranks.push_back(counted_from(ranks[0].iterations[index].begin, rank.iterations.at(index)));
  const auto arrivals = last_arrivals(of_ranks);
  RecordedIteration recorded;
  for (std::size_t r = 0; r < ranks.size(); ++r) {
    std::vector<MeasuredSpan> spans = spans_of(ranks[r].rank, of_ranks[r], arrivals);
    const Nanoseconds length_ns = of_ranks[r].end - of_ranks[r].begin;
    add_breakdown(recorded.breakdown, spans, length_ns);
    recorded.length_ns = std::max(recorded.length_ns, length_ns);
    std::ranges::move(spans, std::back_inserter(recorded.spans));
  }
  divide(recorded.breakdown, static_cast<double>(ranks.size()));
  return recorded;
}

// Medians do not add up by themselves. So the exposed time follows from the median share, and the
// length of the step from its parts.
Breakdown median_breakdown(const std::vector<Breakdown>& steps) {
  const auto median_of = [&](const auto& figure) {
    std::vector<double> values;
    for (const Breakdown& step : steps) values.push_back(figure(step));
    return median(values);
  };
  Breakdown middle{.labels_ns = steps.front().labels_ns,
                   .busy_ns = median_of([](const Breakdown& step) { return step.busy_ns; })};
  for (const Breakdown& step : steps) {
    if (step.busy_ns > 0) middle.hidden_shares.push_back(step.hidden_ns / step.busy_ns);
  }
  if (!middle.hidden_shares.empty())
    middle.hidden_ns = middle.busy_ns * median(middle.hidden_shares);
  middle.exposed_ns = middle.busy_ns - middle.hidden_ns;
  Nanoseconds waited_ns = 0;
  for (std::size_t i = 0; i < middle.labels_ns.size(); ++i) {
    auto& [label, time] = middle.labels_ns[i];
    time = median_of([i](const Breakdown& step) { return step.labels_ns[i].second; });
    if (label == "wait") waited_ns = time = std::min(time, middle.exposed_ns);
  }
  for (auto& [label, time] : middle.labels_ns) {
    if (label == "transfer") time = middle.exposed_ns - waited_ns;
    middle.iteration_ns += time;
  }
  return middle;
}

constexpr std::size_t kSpanNumbers = 8;

}  // namespace

void RankStamps::add_block(std::vector<IterationStamps> block, const ClockSample& before,
                           const ClockSample& after) {
  clock_error_ns = std::max({clock_error_ns, before.error_ns, after.error_ns});
  const auto between = static_cast<double>(std::max<Stamp>(after.at - before.at, 1));
  for (IterationStamps& iteration : block) {
    const double part = static_cast<double>(iteration.begin - before.at) / between;
    const Stamp offset = std::llround(std::lerp(before.offset_ns, after.offset_ns, part));
    iteration.begin -= offset;
    iteration.end -= offset;
    for (StampedSpan& span : iteration.spans) {
      span.begin -= offset;
      span.end -= offset;
    }
    iterations.push_back(std::move(iteration));
  }
}

std::string encode(const RankStamps& stamps) {
  std::vector<Stamp> values{stamps.rank, static_cast<Stamp>(std::ceil(stamps.clock_error_ns))};
  for (const IterationStamps& it : stamps.iterations) {
    values.insert(values.end(), {it.begin, it.end, static_cast<Stamp>(it.spans.size())});
    for (const StampedSpan& span : it.spans) {
      values.insert(values.end(), {static_cast<Stamp>(span.lane), static_cast<Stamp>(span.activity),
                                   static_cast<Stamp>(span.index), span.begin, span.end,
                                   static_cast<Stamp>(span.stage),
                                   static_cast<Stamp>(span.paced_by_host), span.slowed_by});
    }
  }
  return to_bytes(values);
}

RankStamps decode(std::string_view bytes) {
  const auto values = from_bytes<Stamp>(bytes);
  MERGEWISE_CHECK(values.size() >= 2, "stamps are complete");
  RankStamps result{.rank = static_cast<int>(values[0]),
                    .clock_error_ns = static_cast<Nanoseconds>(values[1])};
  for (std::size_t at = 2; at + 3 <= values.size();) {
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

SpanSummary summarize_spans(const std::vector<RankStamps>& ranks) {
  MERGEWISE_CHECK(!ranks.empty() && !ranks[0].iterations.empty(), "there are stamps");
  SpanSummary summary;
  std::vector<Breakdown> steps;
  // The spans of all ranks are large, so only those of one iteration exist at a time.
  for (std::size_t k = 0; k < ranks[0].iterations.size(); ++k) {
    RecordedIteration recorded = recorded_iteration(ranks, k);
    steps.push_back(std::move(recorded.breakdown));
    summary.iterations_ns.push_back(recorded.length_ns);
  }
  Breakdown& middle = summary.breakdown = median_breakdown(steps);
  middle.clock_error_ns =
      std::ranges::max_element(ranks, {}, &RankStamps::clock_error_ns)->clock_error_ns;
  const auto nearest = std::ranges::min_element(steps, {}, [&](const Breakdown& step) {
    return std::abs(step.iteration_ns - middle.iteration_ns) +
           std::abs(step.hidden_ns - middle.hidden_ns);
  });
  summary.spans =
      recorded_iteration(ranks, static_cast<std::size_t>(nearest - steps.begin())).spans;
  return summary;
}

std::string encode_breakdown(const Breakdown& breakdown) {
  // A new member of Breakdown does not compile until it is named here.
  const auto& [labels, iteration, busy, exposed, hidden, observer, clock_error, shares] = breakdown;
  std::string bytes =
      to_bytes(std::vector<double>{iteration, busy, exposed, hidden, observer, clock_error});
  for (const auto& [label, time] : labels)
    bytes += to_bytes(std::vector<double>{time}) + label + '\n';
  return bytes;
}

Breakdown decode_breakdown(std::string_view bytes) {
  const auto next_number = [&bytes] {
    const double number = from_bytes<double>(bytes.substr(0, sizeof(double))).at(0);
    bytes.remove_prefix(sizeof(double));
    return number;
  };
  Breakdown breakdown;
  auto& [labels, iteration, busy, exposed, hidden, observer, clock_error, shares] = breakdown;
  for (Nanoseconds* time : {&iteration, &busy, &exposed, &hidden, &observer, &clock_error})
    *time = next_number();
  while (!bytes.empty()) {
    const Nanoseconds time = next_number();
    const std::size_t end = bytes.find('\n');
    MERGEWISE_CHECK(end != std::string_view::npos, "a breakdown is complete");
    labels.emplace_back(bytes.substr(0, end), time);
    bytes.remove_prefix(end + 1);
  }
  return breakdown;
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
