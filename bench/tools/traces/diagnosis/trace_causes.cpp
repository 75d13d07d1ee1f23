// SPDX-License-Identifier: Apache-2.0
// Lists what a traced step loses time to, the most important cause first.
#include "bench/core/median.hpp"
#include "bench/core/text.hpp"
#include "bench/stats/summary.hpp"
#include "bench/tools/traces/diagnosis/trace_findings.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise::detail {
namespace {

/// Returns a sentence with a blank before it, or "".
std::string reason_sentence(const Explanation& why) {
  switch (why.reason) {
    case Reason::kDataLoader:
      return " The extra time is spent in the data loader.";
    case Reason::kSlowerKernels:
      return " The extra time is compute: the kernels are slower, or have more work.";
    case Reason::kHostGaps:
      return fmt::format(" The extra time is gaps on the host, most of all in {}.",
                         words_for(why.host).place);
    case Reason::kSlowerCollectives:
      return " The extra time is spent in slower collectives of another process group.";
    case Reason::kUnknown:
      break;
  }
  return "";
}

std::string chance_text(double chance) {
  return chance < 0.001 ? "under 0.1 %" : fmt::format("at most {} %", fixed(100 * chance, 1));
}

/// Returns what fills most of the idle time, and the rest of the sentence that states that time.
std::pair<Explanation, std::string> idle_ending(Nanoseconds idle, Nanoseconds loading,
                                                const HostTimes& host, bool often) {
  if (loading >= idle / 2) {
    return {
        {Reason::kDataLoader},
        fmt::format(": it waits for the data loader for {} of that.", milliseconds_text(loading))};
  }
  const auto most = std::ranges::max_element(host, {}, &HostTimes::value_type::second);
  const Explanation why = loading > most->second ? Explanation{Reason::kDataLoader}
                                                 : Explanation{Reason::kHostGaps, most->first};
  if (most->first.first == HostActivity::kUntraced && most->second > 0.9 * idle) {
    return {why, fmt::format("{}. The trace has no event in that time, as for Python code, file "
                             "access or garbage collection.",
                             often ? ": the host or the profiler limits this step" : "")};
  }
  std::multimap<Nanoseconds, std::string, std::greater<>> places{{loading, "the data loader"}};
  for (const auto& [label, time] : host) places.emplace(time, words_for(label).place);
  std::vector<std::string> parts;
  for (const auto& [time, place] : places) {
    if (parts.empty() || time >= idle / 10)
      parts.push_back(milliseconds_text(time) + " in " + place);
  }
  return {why, fmt::format(". The host spends {}.", join(parts, ", and "))};
}

}  // namespace

std::string TraceFindings::steady_text(const std::string& wait) const {
  const Lateness& late = verdict_.steady;
  if (late.ranks.empty()) {
    const std::string waiting = fmt::format("The ranks wait for each other for {}.", wait);
    if (!run_.has_all_ranks()) return waiting + " Naming a late one needs the traces of all ranks.";
    if (late.steps < 3)
      return waiting + " There are too few steps to tell a late rank from chance.";
    return waiting +
           " The work is uneven, and the steps do not show that any single rank is late." +
           reason_sentence(verdict_.why);
  }
  const bool alike = std::ranges::count(verdict_.why_each, verdict_.why) == std::ssize(late.ranks);
  const bool one = late.ranks.size() == 1;
  return fmt::format(
      "R{} {} late: the others wait for {} for up to {}.{} {} later than the others in {} of {} "
      "steps, by {} with a standard deviation of {}. Among equal ranks, that has a chance of {}.",
      ranks_text(late.ranks).substr(1), one ? "is" : "are", one ? "it" : "them", wait,
      alike ? reason_sentence(verdict_.why) : " Their reasons differ.",
      one ? "The rank is" : "The least late of them is", late.late_steps, late.steps,
      milliseconds_text(late.by), milliseconds_text(late.deviation), chance_text(late.chance));
}

std::string TraceFindings::stall_text() const {
  const Lateness& stalling = verdict_.slow.stalling;
  std::string text =
      fmt::format("Stalls cost {}: in {} of {} steps, the ranks wait for {} on average.{}",
                  amount(verdict_.slow.wait, verdict_.mean_step), stalling.steps, run_.step_count(),
                  milliseconds_text(stalling.by), reason_sentence(verdict_.slow.why));
  if (stalling.ranks.empty()) {
    return run_.has_all_ranks() ? text + " The stalls are not those of a single rank." : text;
  }
  text += fmt::format(" In {} of them the others wait for {}.", stalling.late_steps,
                      ranks_text(stalling.ranks));
  if (stalling.chance > kMaxChance) return text + " So few stalls could hit one rank by chance.";
  return text +
         fmt::format(" Among equal ranks, that has a chance of {}.", chance_text(stalling.chance));
}

/// Uneven work costs the mean wait of the ranks, since that is what balancing it would gain.
void TraceFindings::add_late_rank() {
  const auto usual = [&](auto of_waits) {
    std::vector<Nanoseconds> waits;
    for (const std::size_t i : verdict_.ordinary) waits.push_back(of_waits(waits_[i].waits));
    return median(waits);
  };
  Nanoseconds steady = usual([](const auto& waits) { return mean(waits); });
  const bool named = !verdict_.steady.ranks.empty();
  for (std::size_t rank = 0; named && rank < run_.ranks.size(); ++rank) {
    steady = std::max(steady, usual([&](const auto& waits) { return waits[rank]; }));
  }
  // The waits do not count the time before all profilers ran, so their step must not either.
  const Nanoseconds step = diagnosis_.uses_means() ? verdict_.mean_step : diagnosis_.metrics.step;
  steady = std::min(steady, step);
  std::vector<std::string> texts;
  if (named || matters(steady)) texts.push_back(steady_text(amount(steady, step)));
  const bool stalls_first = verdict_.slow.wait > steady || texts.empty();
  if (verdict_.slow.wait > 0)
    texts.insert(stalls_first ? texts.begin() : texts.end(), stall_text());
  if (texts.empty()) return;
  diagnosis_.causes.push_back({"late_rank", std::min(steady + verdict_.slow.wait, step),
                               join(texts, " "), stalls_first ? verdict_.slow.why : verdict_.why,
                               step});
}

/// It is the reference, unless another rank is far more idle, as the stage that loads the data can
/// be.
std::size_t TraceFindings::idle_rank() const {
  const std::vector<RankMetrics>& ranks = diagnosis_.metrics.ranks;
  const auto most = std::ranges::max_element(ranks, {}, &RankMetrics::idle);
  return often_idle(most->idle - metrics_.idle) ? static_cast<std::size_t>(most - ranks.begin())
                                                : diagnosis_.metrics.reference;
}

/// Idle time that the late rank or the stalls already stand for is not listed a second time.
void TraceFindings::add_idle() {
  const std::size_t index = idle_rank();
  const RankTrace& rank = run_.ranks[index];
  const Nanoseconds whole = diagnosis_.whole(index);
  const bool has_stalls = verdict_.slow.wait > 0 && verdict_.slow.kind == Slowness::kWaiting;
  const auto usual = [&](const std::function<Nanoseconds(const TracedStep&)>& of_step) {
    std::vector<Nanoseconds> times;
    for (std::size_t i = 0; i < rank.steps.size(); ++i) {
      if (!has_stalls || std::ranges::binary_search(verdict_.ordinary, i))
        times.push_back(of_step(rank.steps[i]));
    }
    return diagnosis_.uses_means() ? mean(times) : median(times);
  };
  const Nanoseconds idle = usual(&TracedStep::idle);
  const std::vector<std::size_t>& late = verdict_.steady.ranks;
  const bool makes_late =
      !late.empty() && index == late[0] &&
      (verdict_.why.reason == Reason::kDataLoader || verdict_.why.reason == Reason::kHostGaps);
  Nanoseconds listed = idle;
  for (const RankMetrics& other : diagnosis_.metrics.ranks) {
    if (makes_late) listed = std::min(listed, other.idle);
  }
  // Python always leaves some gaps between the operations on a CPU.
  if (lacks_kernels() || !(rank.on_device ? matters(listed) : often_idle(listed))) return;
  HostTimes host;
  for (const TracedStep& step : rank.steps) host.insert_range(step.host);
  for (auto& part : host) {
    part.second = usual([&](const TracedStep& step) {
      return step.host.contains(part.first) ? step.host.at(part.first) : 0;
    });
  }
  std::string subject = rank.on_device ? "The device" : "The process";
  if (run_.ranks.size() > 1) subject += fmt::format(" of rank {}", rank.rank.value_or(0));
  const auto [why, ending] = idle_ending(idle, usual(&TracedStep::loading), host, often_idle(idle));
  diagnosis_.causes.push_back(
      {"idle_device", idle,
       fmt::format("{} is idle for {}{}{}", subject, amount(idle, whole), ending,
                   makes_late ? " That includes the time by which it is late." : ""),
       why, whole});
}

/// The bubble is that of the busiest stage, since the others also wait for that stage's extra work.
void TraceFindings::add_pipeline() {
  if (const Lateness& heavy = verdict_.heavy; !heavy.ranks.empty()) {
    std::vector<std::size_t> ranks;
    for (const std::size_t stage : heavy.ranks) ranks.append_range(run_.stages[stage]);
    const Nanoseconds step = diagnosis_.whole(ranks[0]);
    const bool one = heavy.ranks.size() == 1;
    diagnosis_.causes.push_back(
        {"heavy_stage",
         heavy.by,
         fmt::format("The pipeline's {} of {} {} heavier: {} for {} longer than the other stages.",
                     one ? "stage" : "stages", ranks_text(ranks), one ? "is" : "are",
                     one ? "it computes" : "they compute", amount(heavy.by, step)),
         {},
         step});
  }
  const std::size_t rank = verdict_.heavy.ranks.empty() ? diagnosis_.metrics.reference
                                                        : run_.stages[verdict_.heavy.ranks[0]][0];
  const Nanoseconds bubble = typical([&](std::size_t i) { return waits_[i].bubbles[rank]; });
  if (!matters(bubble)) return;
  TraceCause& cause = diagnosis_.causes.emplace_back();
  cause.id = "pipeline_bubble";
  cause.ns = bubble;
  cause.step = diagnosis_.whole(rank);
  cause.text = fmt::format("The pipeline's bubble takes {}{}: {} waits that long for other stages.",
                           run_.has_all_ranks() ? "" : "at most ",
                           amount(bubble, diagnosis_.whole(rank)), ranks_text({rank}));
}

void TraceFindings::add_buckets() {
  std::string text = fmt::format("Waiting for the buckets costs {}{}. ",
                                 run_.has_all_ranks() ? "" : "at most ", amount(cost_));
  if (prediction_.blocking && matters(cost_)) {
    text += "Nothing overlaps: compute stands still while each bucket is sent.";
  } else {
    text += fmt::format(
        "After the last gradient, the link is busy with earlier collectives for {} on average, and "
        "the last transfer takes {}.",
        milliseconds_text(metrics_.tail_line_busy), milliseconds_text(metrics_.tail_last_transfer));
    if (rank_.steps.back().several_passes)
      text += " The cost includes the earlier backward passes.";
  }
  diagnosis_.causes.push_back({"buckets", cost_, text});
}

void TraceFindings::add_collectives() {
  constexpr double kNoOverlap = 0.95;
  const std::size_t reference = diagnosis_.metrics.reference;
  const Nanoseconds busy = typical([&](std::size_t i) { return rank_.steps[i].other_busy; });
  const Nanoseconds exposed =
      typical([&](std::size_t i) { return waits_[i].other_transfers[reference]; });
  if (run_.is_ddp()) {
    if (!matters(busy)) return;
    diagnosis_.causes.push_back(
        {"other_collectives", exposed,
         fmt::format("Other collectives are exposed for {}, of the {} that they run. "
                     "Bucket sizes do not change them.",
                     amount(exposed), milliseconds_text(busy))});
    return;
  }
  const bool steps = run_.step_count() > 0;
  const bool without_waits = steps && run_.has_all_ranks() && !run_.unmatched;
  const bool serial = steps && !run_.is_pipeline() && matters(exposed) &&
                      metrics_.other_exposed >= kNoOverlap * metrics_.other_busy;
  diagnosis_.causes.push_back(
      {"collectives", steps ? exposed : rank_.whole.exposed,
       fmt::format("Collectives{} are exposed for {}, of the {} that they run. The exposed time {} "
                   "waiting for other ranks.{}",
                   run_.ranks.size() > 1 ? fmt::format(" on rank {}", rank_.rank.value_or(0)) : "",
                   steps ? amount(exposed) : milliseconds_text(rank_.whole.exposed),
                   milliseconds_text(steps ? busy : rank_.whole.busy),
                   without_waits ? "does not include" : "includes",
                   serial ? " Nothing overlaps them." : "")});
}

/// While all devices are often idle, nothing that follows on them is sure to gain, so that comes
/// first. A late rank precedes the idle time that it explains. It precedes the common idle time if
/// it costs as much, or half as much if it is named.
void TraceFindings::sort_causes() {
  const Nanoseconds common_idle = typical([&](std::size_t i) {
    Nanoseconds least = rank_.steps[i].idle;
    for (const RankTrace& rank : run_.ranks) least = std::min(least, rank.steps[i].idle);
    return least;
  });
  std::vector<TraceCause>& causes = diagnosis_.causes;
  const Nanoseconds late = causes.front().id == "late_rank" ? causes.front().ns : 0;
  const bool late_first =
      late > 0 && late >= (verdict_.late_ranks.empty() ? common_idle : common_idle / 2);
  // Every pipeline has a bubble, so a fault of some weight comes before it.
  Nanoseconds fault = whole_;
  for (const TraceCause& cause : causes) {
    const bool named = cause.id == "late_rank" && !verdict_.late_ranks.empty();
    if (named || (cause.id == "heavy_stage" && cause.ns >= whole_ / 20))
      fault = std::min(fault, cause.ns);
    if (cause.id == "idle_device" && often_idle(cause.ns)) fault = std::min(fault, cause.ns);
  }
  const auto precedence = [&](const TraceCause& cause) {
    if (cause.id == "pipeline_bubble") return std::min(cause.ns, fault);
    const bool idle = cause.id == "idle_device";
    const bool promoted = idle || (late_first && cause.id == "late_rank");
    if (promoted && often_idle(common_idle)) return 2 * whole_;
    return idle && late_first ? std::min(cause.ns, late) : cause.ns;
  };
  std::ranges::stable_sort(causes, [&](auto& a, auto& b) { return precedence(a) > precedence(b); });
}

void TraceFindings::find_causes() {
  if (run_.step_count() > 0) {
    add_late_rank();
    add_idle();
    if (run_.is_pipeline()) add_pipeline();
  } else if (rank_.on_device) {
    const auto idle_of = [](const RankTrace& rank) { return rank.whole.idle; };
    const auto [least, most] = std::ranges::minmax_element(run_.ranks, {}, idle_of);
    const WholeTrace& whole = most->whole;
    if (matters(whole.idle)) {
      diagnosis_.causes.push_back(
          {"idle_device",
           whole.idle,
           fmt::format(
               "The device{} is idle for {} of the {} from its first work to its last.{}",
               run_.ranks.size() > 1 ? fmt::format(" of rank {}", most->rank.value_or(0)) : "",
               milliseconds_text(whole.idle), milliseconds_text(whole.span),
               matters(whole.idle - least->whole.idle)
                   ? fmt::format(" That is {} more than on rank {}, whose collectives may be "
                                 "waiting for it.",
                                 milliseconds_text(whole.idle - least->whole.idle),
                                 least->rank.value_or(0))
                   : ""),
           {},
           whole.span});
    }
  }
  add_collectives();
  if (run_.is_ddp()) add_buckets();
  sort_causes();
}

}  // namespace mergewise::detail
