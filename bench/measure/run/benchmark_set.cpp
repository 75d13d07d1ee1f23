// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/benchmark_set.hpp"

#include "bench/core/median.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/measure/run/stop_signals.hpp"
#include "bench/runtime/backend/machines.hpp"
#include "bench/runtime/replay/exchange.hpp"
#include "bench/verdict/baseline.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <random>

namespace mergewise {
namespace {

std::string running_medians(const std::vector<std::string>& labels, const BenchmarkResult& so_far) {
  std::string text;
  for (std::size_t i = 0; i < labels.size(); ++i) {
    const BenchmarkCaseResult& measured = so_far.cases[i];
    const auto& samples = measured.samples_ns.empty() ? measured.warmup_ns : measured.samples_ns;
    if (samples.empty()) continue;
    text +=
        fmt::format("{}{} {}", text.empty() ? "" : "  ", labels[i], human_time(median(samples)));
  }
  return text;
}

}  // namespace

std::vector<BenchmarkCase> benchmark_cases(const PlannedSet& set, const std::string& range,
                                           const std::vector<Replay>& swept) {
  const std::vector<std::string> labels = set.labels();
  std::vector<BenchmarkCase> cases;
  for (std::size_t i = 0; i < labels.size(); ++i) {
    const PlannedStrategy& strategy = set.strategies[i];
    cases.push_back(
        {fmt::format("{} / {}, {}", set.asked.title(), labels[i], set.asked.ranks_title()),
         strategy.planned.plan, strategy.hash});
    cases[i].range = fmt::format("{}, {}, {}", range, labels[i], label_of(set.asked.compressor));
    cases[i].predicted_ns = strategy.planned.timeline.iteration_ns;
    cases[i].stream = strategy.stream;
    cases[i].was_verified = strategy.was_verified;
    if (strategy.swept) {
      cases[i].replayer = swept[strategy.swept->setting].replayer.get();
      cases[i].link = swept[strategy.swept->setting].link;
    } else if (const std::size_t first = set.first_with_plan_of(i); first != i) {
      cases[i].same_plan_as = first;
    }
  }
  return cases;
}

BenchmarkSettings benchmark_settings(const RunSettings& run, const PlannedSet& set,
                                     const Replay& replay, const Budget& budget) {
  const RunConfig& config = run.config;
  BenchmarkSettings settings;
  settings.title = set.asked.title_with_ranks();
  settings.range = range_of(config, set.asked);
  settings.schedule.block = config.iterations.block;
  // A block stays well below the timeout, so that a busy rank is not taken for an unresponsive one.
  settings.schedule.block_limit_ns = config.deadline_ns / 4;
  settings.stopping.target = config.iterations.target;
  settings.stopping.max_iterations = config.iterations.max;
  settings.stopping.min_iterations =
      std::min(settings.stopping.min_iterations, config.iterations.max);
  settings.seed = settings.order_seed = config.seed;
  if (budget.limited()) {
    const auto baseline = std::ranges::find_if(set.strategies, [](const PlannedStrategy& own) {
      return own.strategy == kDdpBaseline && has_default_caps(own.planned.options);
    });
    if (baseline != set.strategies.end())
      settings.baseline = static_cast<std::size_t>(baseline - set.strategies.begin());
    const Nanoseconds share = budget.share();
    settings.schedule.finish_by = now() + static_cast<Stamp>(budget.left());
    settings.spare_ns = std::max(budget.left() - share, 0.0);
    // Warming up all cases, with up to six blocks each, may take at most half of the time.
    const double blocks = 12.0 * static_cast<double>(set.strategies.size());
    settings.schedule.block_limit_ns =
        std::min(settings.schedule.block_limit_ns, std::max(share, 0.0) / blocks);
  }
  settings.stop_requested = stop_requested;
  settings.graphs = config.graphs;
  settings.real_compute = run.real_compute;
  settings.is_paced = config.compute.is_paced();
  settings.watches_host = run.on_gpus();
  settings.interleave_compute_alone = !config.nccl_sweep.empty();
  settings.has_link = config.holds_collectives();
  settings.counts_overruns_apart =
      settings.has_link && run.on_gpus() && set.asked.shape.running_ranks > 1;
  settings.link = replay.link;
  return settings;
}

Samples benchmark_set(Testbed& testbed, const PlannedSet& set, const Replay& replay,
                      const std::vector<Replay>& swept, const Budget& budget,
                      const std::function<void(const BenchmarkResult&)>& so_far) {
  BenchmarkSettings settings = benchmark_settings(testbed.settings, set, replay, budget);
  // A step may suffer from the one before it. That averages out only if each set has its own order.
  // A run on a virtual clock exists to be repeated exactly, so it keeps the config's seed.
  const bool is_repeatable = testbed.group().connection.flags.has(Flag::kVirtualClock);
  settings.order_seed = from_rank0(
      testbed.control, is_repeatable ? settings.seed : std::uint64_t{std::random_device()()});
  if (testbed.settings.config.activity)
    settings.watch_activity = std::bind_front(&Backend::watch, &testbed.backend);
  std::vector<GpuClocks> clocks(set.strategies.size());
  settings.while_measuring = [&](std::size_t i) { clocks[i].add(testbed.backend.read_clocks()); };
  const std::vector<std::string> labels = set.labels();
  const auto observe = [&](const BenchmarkProgress& progress, const BenchmarkResult& known) {
    so_far(known);
    // Without a budget, nothing bounds the first estimates of the time left.
    testbed.progress.show(settings.title + ": " + progress.phase,
                          testbed.has_clock() ? running_medians(labels, known) : "",
                          progress.time_left_ns < 1e17 ? progress.time_left_ns : 0);
  };
  Samples samples{benchmark_plans(testbed.control, replay.replayer.get(),
                                  benchmark_cases(set, settings.range, swept), settings, observe)};
  if (samples.benchmark.interrupted) throw StoppedBySignal();
  if (testbed.settings.on_gpus()) samples.clocks = gather_clocks(testbed.control, clocks);
  return samples;
}

}  // namespace mergewise
