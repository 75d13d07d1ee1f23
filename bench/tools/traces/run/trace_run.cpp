// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/run/trace_run.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/tools/traces/run/trace_clocks.hpp"
#include "bench/tools/traces/run/trace_files.hpp"
#include "bench/tools/traces/run/trace_matches.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <set>

namespace mergewise {
namespace {

/// Early versions of PyTorch do not write the rank into the trace.
void require_rank_number(RankTrace& rank) {
  if (rank.rank) return;
  const std::string name = as_id(rank.file.filename().string());
  const std::size_t word = std::min(name.rfind("rank"), name.size());
  const std::size_t digits = std::min(name.find_first_not_of('_', word + 4), name.size());
  std::int64_t number = 0;
  if (std::from_chars(name.data() + digits, name.data() + name.size(), number).ec != std::errc()) {
    throw InputError(rank.file.string() +
                     ": does not say which rank wrote it (\"distributedInfo\"): put the rank into "
                     "its name, as in rank0.json");
  }
  rank.rank = number;
}

/// A profiler with `repeat` writes a file for each cycle, from the same process and with new step
/// numbers. Returns the cycles in their order, each sorted by rank.
std::vector<TracedRun> cycles_of(std::vector<RankTrace> ranks) {
  if (ranks.size() > 1) std::ranges::for_each(ranks, require_rank_number);
  std::ranges::stable_sort(ranks, [](const RankTrace& a, const RankTrace& b) {
    return std::pair(a.rank, a.first_mark) < std::pair(b.rank, b.first_mark);
  });
  bool repeats = false;
  for (std::size_t i = 1; i < ranks.size(); ++i) {
    const RankTrace& a = ranks[i - 1];
    const RankTrace& b = ranks[i];
    if (a.rank != b.rank) continue;
    repeats = true;
    if (a.first_mark && a.process == b.process && a.host == b.host &&
        b.first_mark > (a.steps.empty() ? a.first_mark : a.steps.back().number)) {
      continue;
    }
    throw InputError(fmt::format(
        "rank {} is given twice, in {} and in {}, which are not two cycles of one profiler: give "
        "the files of one run",
        *a.rank, a.file.string(), b.file.string()));
  }
  std::map<std::optional<std::int64_t>, TracedRun> by_first_mark;
  for (RankTrace& rank : ranks) {
    by_first_mark[repeats ? rank.first_mark : std::nullopt].ranks.push_back(std::move(rank));
  }
  std::vector<TracedRun> cycles;
  for (auto& [mark, cycle] : by_first_mark) cycles.push_back(std::move(cycle));
  return cycles;
}

void require_same_setup(const RankTrace& first, const RankTrace& other) {
  if (first.world_size && other.world_size && first.world_size != other.world_size) {
    reject_different_runs(
        first, other,
        fmt::format("they have {} and {} ranks", *first.world_size, *other.world_size));
  }
  if (first.gloo != other.gloo) reject_different_runs(first, other, "only one uses Gloo");
  if ((first.parallelism == Parallelism::kDdp) != (other.parallelism == Parallelism::kDdp)) {
    reject_different_runs(first, other, "they communicate their gradients in different ways");
  }
}

void keep_common_steps(TracedRun& run) {
  std::map<std::int64_t, std::size_t> ranks_with;
  for (RankTrace& rank : run.ranks) {
    std::set<std::int64_t> numbers;
    std::erase_if(rank.steps,
                  [&](const auto& step) { return !numbers.insert(step.number).second; });
    for (const std::int64_t number : numbers) ++ranks_with[number];
  }
  const bool had_steps = !ranks_with.empty();
  const RankTrace& first = run.ranks.front();
  const auto other = std::ranges::find_if(run.ranks, [&](const RankTrace& rank) {
    return rank.steps.empty() || first.steps.empty() ||
           rank.steps.front().number != first.steps.front().number;
  });
  for (RankTrace& rank : run.ranks) {
    std::erase_if(rank.steps,
                  [&](const auto& step) { return ranks_with[step.number] < run.ranks.size(); });
    std::ranges::sort(rank.steps,
                      [](const TracedStep& a, const TracedStep& b) { return a.number < b.number; });
  }
  if (!had_steps || run.step_count() > 0) return;
  const bool is_known = other != run.ranks.begin() && other != run.ranks.end();
  reject_different_runs(first, is_known ? *other : run.ranks.back(),
                        first.from_nsight ? "the ranks have no step in common"
                                          : "the ranks have no ProfilerStep in common");
}

/// Adds the profiler steps of `cycle` that none of the steps `kept` contains.
void add_left_out(const TracedRun& cycle, const std::vector<TracedStep>& kept,
                  std::map<std::int64_t, Nanoseconds>& left_out) {
  for (const RankTrace& rank : cycle.ranks) {
    for (const auto& [number, time] : rank.mark_times) {
      const auto step = std::ranges::lower_bound(kept, number, {}, &TracedStep::number);
      if (step != kept.end() && step->number - static_cast<std::int64_t>(step->marks) < number)
        continue;
      left_out[number] = std::max(left_out[number], time);
    }
  }
}

void note_left_out(TracedRun& run) {
  const RankTrace& first = run.ranks.front();
  Nanoseconds kept = 0;
  for (const TracedStep& step : first.steps) kept += step.duration();
  Nanoseconds time = first.first_mark ? 0 : first.whole.span - kept;
  std::vector<std::int64_t> numbers;
  for (const auto& [number, of_step] : run.left_out) {
    numbers.push_back(number);
    time += of_step;
  }
  if (kept == 0 || time <= 0) return;
  run.notes.insert(
      run.notes.begin(),
      fmt::format("left out {} ({} % of the recording) {}", human_time(time),
                  fixed(100 * time / (time + kept), 1),
                  numbers.empty() ? "outside the whole steps"
                                  : fmt::format("in {} {}: cut off, missing on a rank, "
                                                "or with unusual buckets or micro-batches",
                                                first.from_nsight ? "step" : "ProfilerStep",
                                                numbers_text(numbers))));
}

void require_same_buckets(const RankTrace& first, const RankTrace& other) {
  for (std::size_t step = 0; step < first.steps.size(); ++step) {
    const auto& ours = first.steps[step].buckets;
    const auto& theirs = other.steps[step].buckets;
    if (ours.size() != theirs.size()) {
      reject_different_runs(
          first, other,
          fmt::format("their steps have {} and {} buckets", ours.size(), theirs.size()));
    }
    for (std::size_t i = 0; i < ours.size(); ++i) {
      if (ours[i].bytes == theirs[i].bytes || ours[i].bytes == 0 || theirs[i].bytes == 0) continue;
      reject_different_runs(first, other,
                            fmt::format("their bucket {} has {} and {} bytes", i + 1, ours[i].bytes,
                                        theirs[i].bytes));
    }
  }
}

void find_world_size(TracedRun& run) {
  const RankTrace& first = run.ranks.front();
  const RankTrace& last = run.ranks.back();
  for (const RankTrace& rank : run.ranks) {
    if (rank.world_size) run.world_size = rank.world_size;
  }
  if (!run.world_size && first.group_size >= std::ssize(run.ranks))
    run.world_size = first.group_size;
  if (!run.world_size && run.ranks.size() > 1 && first.file == last.file && first.rank == 0 &&
      last.rank == std::ssize(run.ranks) - 1) {
    run.world_size = std::ssize(run.ranks);
    run.notes.push_back(fmt::format(
        "the merged file does not say how many ranks the run has, so its {} are taken for all",
        run.ranks.size()));
  }
  if (run.world_size && *run.world_size < std::ssize(run.ranks)) {
    reject_different_runs(
        first, last,
        fmt::format("{} ranks are given for a run of {}", run.ranks.size(), *run.world_size));
  }
}

void prepare_cycle(TracedRun& run) {
  for (const RankTrace& rank : run.ranks) require_same_setup(run.ranks.front(), rank);
  keep_common_steps(run);
  add_left_out(run, run.ranks.front().steps, run.left_out);
  for (std::size_t rank = 0; run.is_ddp() && rank < run.ranks.size(); ++rank) {
    std::size_t peer = 0;
    while (!run.share_buckets(peer, rank)) ++peer;
    require_same_buckets(run.ranks[peer], run.ranks[rank]);
  }
  find_world_size(run);
  align_clocks(run);
  find_wire_times(run);
}

/// Whether the cycles have the same ranks, and steps that can be compared.
bool are_alike(const TracedRun& a, const TracedRun& b) {
  const auto same_size = [](auto& one, auto& other) { return one.bytes == other.bytes; };
  return a.step_count() > 0 && b.step_count() > 0 &&
         std::ranges::equal(a.ranks, b.ranks, [&](const RankTrace& one, const RankTrace& other) {
           return one.rank == other.rank && one.parallelism == other.parallelism &&
                  one.steps[0].marks == other.steps[0].marks &&
                  std::ranges::equal(one.steps[0].buckets, other.steps[0].buckets, same_size);
         });
}

/// Each cycle keeps its own alignment, because clocks drift between cycles.
void append_cycle(TracedRun& run, TracedRun cycle) {
  const Nanoseconds gap = run.ranks.front().steps.back().end -
                          cycle.ranks.front().steps.front().start + cycle.ranks.front().whole.span +
                          run.ranks.front().whole.span;
  for (std::size_t i = 0; i < run.ranks.size(); ++i) {
    for (TracedStep& step : cycle.ranks[i].steps) {
      step.shift(gap + run.offsets[i] - cycle.offsets[i]);
      run.ranks[i].steps.push_back(std::move(step));
    }
  }
  run.left_out.merge(cycle.left_out);
  run.clocks_apart = run.clocks_apart || cycle.clocks_apart;
  run.unmatched = run.unmatched || cycle.unmatched;
}

/// The last cycle with the most ranks decides, since a job can end while its ranks write.
TracedRun joined_cycles(std::vector<TracedRun> cycles) {
  const TracedRun& best =
      *std::max_element(cycles.rbegin(), cycles.rend(), [](const TracedRun& a, const TracedRun& b) {
        return std::pair(a.step_count() > 0, a.ranks.size()) <
               std::pair(b.step_count() > 0, b.ranks.size());
      });
  std::vector<TracedRun*> kept;
  std::map<std::int64_t, Nanoseconds> left_out;
  for (TracedRun& cycle : cycles) {
    if (&cycle == &best || are_alike(cycle, best)) {
      kept.push_back(&cycle);
    } else {
      add_left_out(cycle, {}, left_out);
    }
  }
  TracedRun run = std::move(*kept.front());
  run.left_out.merge(left_out);
  for (std::size_t i = 1; i < kept.size(); ++i) append_cycle(run, std::move(*kept[i]));
  if (cycles.size() == 1) return run;
  run.notes.push_back(
      fmt::format("the profiler recorded {} cycles, and {}", cycles.size(),
                  kept.size() == cycles.size()
                      ? "the steps of all are diagnosed together"
                      : fmt::format("{} of them lack ranks or have other buckets, and are left out",
                                    cycles.size() - kept.size())));
  return run;
}

}  // namespace

std::string numbers_text(std::vector<std::int64_t> numbers) {
  std::ranges::sort(numbers);
  std::vector<std::string> parts;
  for (std::size_t first = 0; first < numbers.size();) {
    std::size_t last = first;
    while (last + 1 < numbers.size() && numbers[last + 1] - 1 == numbers[last]) ++last;
    if (last == first + 1) last = first;
    parts.push_back(last == first ? std::to_string(numbers[first])
                                  : fmt::format("{} to {}", numbers[first], numbers[last]));
    first = last + 1;
  }
  return excerpt(join(parts));
}

TracedRun read_traced_run(const std::vector<std::filesystem::path>& paths) {
  std::vector<std::string> notes;
  std::vector<RankTrace> ranks = read_trace_files(paths, notes);
  std::vector<std::filesystem::path> files;
  files.reserve(ranks.size());
  for (const RankTrace& rank : ranks) files.push_back(rank.file);
  std::vector<TracedRun> cycles = cycles_of(std::move(ranks));
  for (TracedRun& cycle : cycles) prepare_cycle(cycle);
  TracedRun run = joined_cycles(std::move(cycles));
  note_left_out(run);
  run.stages = stages_of(run);
  run.notes.insert_range(run.notes.begin(), notes);
  run.files = std::move(files);
  return run;
}

}  // namespace mergewise
