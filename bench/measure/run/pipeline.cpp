// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/pipeline.hpp"

#include "bench/measure/calibration/compression_error.hpp"
#include "bench/measure/cluster_check/rank_facts.hpp"
#include "bench/measure/run/benchmark_set.hpp"
#include "bench/measure/run/expected_time.hpp"
#include "bench/measure/run/plan_sensitivity.hpp"
#include "bench/measure/run/set_preparer.hpp"
#include "bench/measure/run/verified_plans.hpp"
#include "bench/result/resume.hpp"
#include "bench/runtime/replay/exchange.hpp"
#include "kernels/compute/ceilings.hpp"

#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

// Adds what only the result needs. The other ranks wait tens of milliseconds for each case.
void annotate(PlannedSet& set, const Testbed& testbed, const ResultWriter& writer,
              const TrainingFits& training_fits) {
  const LoadedWorkload& job = *set.asked.job;
  if (const auto& compute = set.costs.compute) {
    const Result so_far = writer.snapshot();
    check_same_convolutions(so_far, job.workload.name, job.workload.batch, *compute);
    set.costs.too_large_to_train =
        training_fits &&
        !training_fits(job, compute->precision, testbed.settings.config.accumulation,
                       so_far.environment->at("gpu").at("memory_bytes"));
  }
  if (testbed.has_clock()) find_other_plans(set);
  const bool is_corrected = testbed.has_clock() && testbed.settings.corrects_speed(job);
  for (PlannedStrategy& strategy : set.strategies) {
    if (is_corrected) {
      strategy.steps_by_speed = speed_response(
          on_stream(as_replayed(set.costs.profile), strategy.stream), strategy.planned.plan);
    }
    strategy.error = compression_error(set.asked.spec, strategy.planned.plan,
                                       set.costs.profile.tensors, set.costs.profile.grad_dtype);
  }
}

// NCCL chooses its transport and algorithms while it runs, and the run may end at any moment.
void keep_environment(const Testbed& testbed, ResultWriter* writer) {
  if (writer && testbed.settings.on_gpus())
    writer->set_environment(environment_of(testbed.backend));
}

void measure_set(const CaseSet& set, Testbed& testbed, SetPreparer& preparer, Budget& budget,
                 VerifiedPlans& verified, ResultWriter* writer, const PipelineOptions& options) {
  const Replay replay = preparer.load(set);
  const SetCosts measured = preparer.measure_costs(set, replay);
  budget.prepared();

  PlannedSet planned = preparer.plan(
      set, measured, replay, options.choose ? Search::kByPrediction : Search::kAsConfigured);
  if (options.choose) options.choose(planned, testbed.has_clock());
  if (writer) annotate(planned, testbed, *writer, options.training_fits);
  const std::vector<Replay> swept = testbed.add_swept_cases(planned, replay);
  verified.mark(planned);

  const SetRecords records{testbed.settings, planned, testbed.site_of(set, measured.profile)};
  keep_environment(testbed, writer);
  if (writer) writer->start_set(records);
  const Samples samples =
      benchmark_set(testbed, planned, replay, swept, budget, [&](const BenchmarkResult& so_far) {
        if (writer) writer->update_set(records, so_far);
      });
  verified.add(planned, samples.benchmark);
  budget.finish_set(planned, samples.benchmark);
  keep_environment(testbed, writer);
  if (writer) writer->finish_set(records, samples);
}

// Records a set whose ratio is out of reach, whose compressor cannot send, or for which the budget
// has no time.
void record_unmeasured(const CaseSet& set, Testbed& testbed, SetPreparer& preparer,
                       ResultWriter* writer) {
  if (!writer) return;
  const PlannedSet planned = preparer.plan_unmeasured(set);
  const SetRecords records{testbed.settings, planned, testbed.site_of(set, planned.costs.profile)};
  Samples nothing;
  nothing.benchmark.cases.resize(planned.strategies.size());
  nothing.benchmark.out_of_budget = true;
  writer->start_set(records);
  writer->finish_set(records, nothing);
}

// The first open set of a model searches the batches of all its jobs.
std::set<std::size_t> sets_that_search(const std::vector<CaseSet>& sets, SetPreparer& preparer) {
  std::set<std::string> models;
  std::set<std::size_t> first_sets;
  for (std::size_t i = 0; i < sets.size(); ++i) {
    if (preparer.needs_batch_search(sets[i]) && models.insert(sets[i].job->workload.name).second)
      first_sets.insert(i);
  }
  return first_sets;
}

// A model's layers reach about this share of the rate of a large GEMM.
double cpu_flops_in_layers(Backend& backend) {
  constexpr double kShare = 0.8;
  const auto make = [&](const std::vector<LayerWork>& layers) {
    return backend.make_real_compute(layers, {});
  };
  return kShare * gemm_ceiling(backend.device(), make, {512}, 3);
}

// The jobs have the layer times of a GPU, or those that their ratio is expected to give them.
void announce_duration(Testbed& testbed, SetPreparer& preparer, const std::vector<CaseSet>& sets) {
  const RunSettings& settings = testbed.settings;
  if (testbed.control.rank() != 0 || !testbed.has_clock()) return;
  const bool computes_on_cpu = settings.real_compute && !settings.on_gpus();
  const double flops = computes_on_cpu ? cpu_flops_in_layers(testbed.backend) : 0;
  Nanoseconds total = 0;
  for (const CaseSet& set : sets) {
    const Workload& workload = set.job->workload;
    Nanoseconds passes = workload.forward_ns + workload.backward_ns();
    if (computes_on_cpu) {
      const Nanoseconds example = example_time_on_cpu(workload, flops);
      passes = preparer.needs_batch_search(set) ? std::max(passes, example)
                                                : example * static_cast<double>(workload.batch);
    }
    total += expected_set_time(settings, set, passes);
  }
  if (const std::string text = expected_time_text(settings.config, total); !text.empty())
    testbed.progress.say(text);
}

}  // namespace

BudgetShortfall measure_sets(Testbed& testbed, ResultWriter* writer,
                             const PipelineOptions& options) {
  const RunConfig& config = testbed.settings.config;
  std::vector<CaseSet> sets = list_sets(testbed.settings, options.finished);
  Budget budget(config, guess_needs(config, sets));
  SetPreparer preparer(testbed, budget);
  VerifiedPlans verified;
  testbed.check_memory();
  const auto starts = [&](bool new_ranks) {
    return from_rank0(testbed.control, int{budget.start_set(new_ranks)}) != 0;
  };
  const auto open_cases = [&](auto first) {
    std::size_t count = 0;
    for (; first != sets.end(); ++first)
      count += first->plan_count() * (1 + config.nccl_sweep.size());
    return count;
  };
  auto set = sets.begin();
  for (; set != sets.end(); ++set) {
    if (options.before_set) options.before_set(open_cases(set), set->title());
    const int running_ranks = set->shape.running_ranks;
    const bool new_ranks = running_ranks != testbed.ranks();
    if (!starts(new_ranks)) break;
    if (new_ranks) {
      preparer.connect(running_ranks, sets, options.fits);
      budget.calibrated(guess_needs(config, sets), sets_that_search(sets, preparer));
      if (set == sets.begin() && !budget.limited()) announce_duration(testbed, preparer, sets);
    }
    if (preparer.needs_batch_search(*set)) {
      const std::vector<FittedJob> fitted = preparer.search_batches(*set);
      if (writer) writer->add_fitted_jobs(fitted);
      budget.searched(guess_needs(config, sets));
      if (!starts(false)) break;
    }
    if (preparer.can_run(*set)) {
      measure_set(*set, testbed, preparer, budget, verified, writer, options);
    } else {
      record_unmeasured(*set, testbed, preparer, writer);
      budget.finish_set({}, {});
    }
    options.after_set();
  }
  // The advice for a job must know which of its compressors are missing.
  for (; set != sets.end() && set->key().first == set[-1].key().first; ++set)
    record_unmeasured(*set, testbed, preparer, writer);
  BudgetShortfall shortfall = budget.shortfall();
  shortfall.unstarted_cases += open_cases(set);
  testbed.progress.erase_line();
  return shortfall;
}

}  // namespace mergewise
