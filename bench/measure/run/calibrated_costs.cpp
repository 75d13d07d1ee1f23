// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/calibrated_costs.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/resized_workload.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/measure/run/memory_need.hpp"
#include "bench/measure/run/needed_collectives.hpp"
#include "bench/measure/run/stop_signals.hpp"
#include "bench/runtime/backend/machines.hpp"
#include "bench/runtime/backend/workload_compute.hpp"
#include "bench/runtime/replay/exchange.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>

namespace mergewise {
namespace {

// Two model files may have the same name.
auto batch_key(const Workload& workload) {
  return std::tuple(workload.name, workload.batch, workload.tensors.size(), workload.backward_ns());
}

Nanoseconds backward_pass(const Replayer::LayerTimes& times) {
  return std::ranges::fold_left(times.backward_ns, 0.0, std::plus());
}

}  // namespace

void CalibratedCosts::calibrate(std::vector<CaseSet>& sets, const KeptFits& kept) {
  timed_batches_.clear();
  layer_times_.clear();
  overlaps_.clear();
  decoded_ranks_.clear();
  calibrate_group();
  const int ranks = testbed_.group().ranks;
  const auto first_set = [this](const LoadedWorkload& job) {
    return set_of(settings_.config, job, calibrated_shape(),
                  compressors_of(settings_.config, job).front());
  };
  const RatioSite site{
      ranks,
      [this, first_set](const LoadedWorkload& job) { return before_waits(first_set(job)).profile; },
      from_rank0(testbed_.control, int{testbed_.has_clock()}) != 0,
      [this](const LoadedWorkload& job) { return batch_search(job); },
      settings_.config.ratio_rule,
      [this, first_set](const LoadedWorkload& job) {
        return testbed_.ranks_per_sender(first_set(job));
      },
      settings_.link_follows_batch()};
  const RatioJobs& jobs = fitted_.emplace_back(settings_.workloads, site, kept);
  for (CaseSet& set : sets) {
    if (set.ranks() == ranks) set.job = &jobs.job_of(*set.job);
  }
}

// Only jobs with a ratio need it, which have no named network, and so one shape for their ranks.
const JobShape& CalibratedCosts::calibrated_shape() const {
  return *std::ranges::find(settings_.shapes, testbed_.group().ranks, &JobShape::ranks);
}

Bytes CalibratedCosts::largest_uncalibrated() const {
  Bytes largest = 0;
  for (const LoadedWorkload& job : settings_.workloads) {
    if (!job.costs.all_reduce) largest = std::max(largest, job.total_bytes());
  }
  return largest;
}

// One rank communicates nothing, but may compress.
void CalibratedCosts::calibrate_group() {
  const RunConfig& config = settings_.config;
  RankGroup& group = testbed_.group();
  const Bytes largest = largest_uncalibrated();
  if (largest == 0) return;
  auto collectives = needed_collectives(settings_, group, largest);
  if (config.holds_collectives()) collectives.clear();  // They take the times that we hold them to.
  all_reduce_bytes_ = collectives.empty() ? largest : collectives.front().largest;
  std::vector<ChoiceConfig> compressors = config.compressors;
  std::erase_if(compressors, [&](const ChoiceConfig& choice) {
    return choice.id == "none" || !group.refusal(choice).empty();
  });
  const Nanoseconds time = budget_.calibration_share(collectives.size() + compressors.size());
  const auto on_ranks = [&](const std::string& what) {
    return what + " on " + counted(group.ranks, "rank");
  };
  const auto no_time_for = [&](const std::string& what) {
    return InputError(fmt::format(
        "the budget of {:.0f} s has no time to calibrate {}, where a single message takes "
        "longer than its share: give a larger budget or a faster link",
        config.budget_ns / 1e9, on_ranks(what)));
  };
  std::unique_ptr<Compute> load;
  if (settings_.real_compute && !collectives.empty() && group.communicator() != nullptr) {
    const BackgroundLoad work = load_for(testbed_.backend, group.connection);
    load = testbed_.backend.make_real_compute(work.layers, work.backward_layers);
  }
  for (const auto& [collective, bytes] : collectives) {
    testbed_.announce("calibrating " + on_ranks(name_of(collective)));
    const MeasuredCosts measured =
        calibrator({settings_.real_compute, load.get()}).measure(collective, bytes, time);
    if (measured.stopped) throw StoppedBySignal();
    if (std::ranges::all_of(measured.variants, [](const auto& one) { return one.points.empty(); }))
      throw no_time_for(name_of(collective));
  }
  load.reset();
  if (config.compute.simulated_compressors) return;
  for (const ChoiceConfig& choice : compressors) {
    testbed_.announce("calibrating " + on_ranks(label_of(choice)));
    if (calibrator().measure(choice, largest, time).stopped()) throw StoppedBySignal();
    if (!group.compressors.contains(label_of(choice))) throw no_time_for(label_of(choice));
    decoded_ranks_[label_of(choice)] = group.ranks;
  }
}

void CalibratedCosts::calibrate_decoding(const CaseSet& set) {
  const auto decoded = decoded_ranks_.find(label_of(set.compressor));
  if (decoded == decoded_ranks_.end() || decoded->second == set.ranks()) return;
  const WireFormat wire(set.spec, size_of(settings_.config.grad_dtype));
  if (set.spec.bits != 0 || wire.collective() != Collective::kAllGather) return;
  testbed_.announce(set.title_with_ranks() + ": calibrating the decompression");
  const CompressorCosts measured = calibrator().measure_decoding(
      set.compressor, set.ranks(), largest_uncalibrated(), budget_.calibration_share());
  if (measured.stopped()) throw StoppedBySignal();
  decoded->second = set.ranks();
}

BatchSearch CalibratedCosts::batch_search(const LoadedWorkload& job) {
  ControlPlane& control = testbed_.control;
  const BatchResizer resizer(job);
  std::vector<GradientMemory> of_sets;
  for (const ChoiceConfig& compressor : compressors_of(settings_.config, job)) {
    of_sets.push_back(
        gradient_memory(settings_, set_of(settings_.config, job, calibrated_shape(), compressor)));
  }
  std::int64_t largest = largest_batch([&](std::int64_t batch) {
    try {
      // The margin is for what libraries allocate later.
      const std::vector<LayerWork> layers = resizer.at(batch + batch / 8).workload.layers;
      for (const GradientMemory& gradients : of_sets)
        testbed_.check_memory(gradients, layers, testbed_.ranks());
      return true;
    } catch (const std::runtime_error&) {
      return false;
    }
  });
  for (const std::string& other : control.all_gather(std::to_string(largest)))
    largest = std::min<std::int64_t>(largest, std::stoll(other));
  const auto backward = [this, &control, resizer](std::int64_t batch) {
    if (std::ranges::contains(control.all_gather(stop_requested() ? "stop" : ""), "stop"))
      throw StoppedBySignal();
    const LoadedWorkload probe = resizer.at(batch);
    testbed_.announce(fmt::format("{}: timing batch {}", probe.workload.name, batch));
    const Replay replay = testbed_.make_replay({&probe, calibrated_shape()});
    if (replay.replayer) replay.replayer->set_ranges({});
    return from_rank0(control, backward_pass(time_layers(probe.workload, replay.replayer.get())));
  };
  return {backward, largest};
}

SetCosts CalibratedCosts::before_waits(const CaseSet& set) {
  Workload layers = set.job->workload;
  if (const auto timed = layer_times_.find(set.job); timed != layer_times_.end()) {
    use_measured_times(layers, timed->second);
    layers.measured_on_cpu = !settings_.on_gpus();
  }
  const RankGroup& group = testbed_.group();
  SetCosts costs = costs_of(settings_, set, layers, group.costs, group.compressors);
  if (set.job->costs.all_reduce) return costs;
  costs.calibrations = group.calibrations;
  if (settings_.config.holds_collectives()) return costs;
  costs.profile.has_idle_costs = settings_.real_compute;
  if (all_reduce_bytes_ < set.job->total_bytes())
    costs.profile.all_reduce_measured_bytes = all_reduce_bytes_;
  return costs;
}

SetCosts CalibratedCosts::known(const CaseSet& set) {
  SetCosts costs = before_waits(set);
  add_waits(costs.profile, set, testbed_.ranks_per_sender(set));
  return costs;
}

SetCosts CalibratedCosts::measure(const CaseSet& set, const Replay& replay) {
  const RunConfig& config = settings_.config;
  const LoadedWorkload& job = *set.job;
  Replayer* const replayer = replay.replayer.get();
  SetCosts costs = known(set);
  Profile& profile = costs.profile;
  if (replayer != nullptr) replayer->set_forward_time(profile.forward_ns);
  if (settings_.real_compute && settings_.on_gpus()) {
    costs.compute =
        gather_compute(testbed_.control, replay.compute.get(), name_of(config.compute.precision));
    if (config.compute.is_paced()) costs.compute->pace = config.compute.pace;
  }
  if (settings_.copies_buckets && job.stored.empty() && !job.has_copy_costs() &&
      job.total_bytes() > 0)
    profile.pack = profile.unpack = measure_copies(job.total_bytes());
  if (job.costs.all_reduce ||
      from_rank0(testbed_.control, int{set.ranks() > 1 && testbed_.has_clock()}) == 0)
    return costs;
  const OverlapCosts overlap = measure_overlap(set, profile, replayer);
  profile.slowdown = overlap.slowdown;
  profile.bucket_overhead_ns = overlap.bucket_overhead_ns;
  if (settings_.real_compute && settings_.on_gpus())
    profile.queueing_ns = job_queueing(overlap, profile);
  return costs;
}

const Replayer::LayerTimes& CalibratedCosts::time_layers(const Workload& workload,
                                                         Replayer* replayer) {
  const auto key = batch_key(workload);
  if (!timed_batches_.contains(key))
    timed_batches_.emplace(key, measure_layers(testbed_.control, replayer));
  return timed_batches_.at(key);
}

// A disturbance only adds time, so a step that is too long gets a second try.
bool CalibratedCosts::matches_compute_alone(const Replayer::LayerTimes& times, Replayer* replayer,
                                            double tolerance) {
  Lockstep ranks(testbed_.control, replayer, {}, stop_requested);
  PreparedPlan alone = replayer != nullptr ? replayer->prepare_compute_alone() : PreparedPlan();
  const Nanoseconds expected =
      settings_.config.accumulation * (times.forward_ns + backward_pass(times));
  const auto excess = [&] {
    return ranks.run_block(alone, 1).front() * ranks.balance() / expected - 1;
  };
  double off = excess();
  if (off > tolerance) off = std::min(off, excess());
  if (ranks.interrupted()) throw StoppedBySignal();
  return std::abs(off) <= tolerance;
}

// The layers may have been timed minutes ago in a search for batches, or beside another program.
bool CalibratedCosts::time_layers_once(const CaseSet& set, const Replay& replay) {
  const LoadedWorkload& job = *set.job;
  if (!settings_.real_compute || layer_times_.contains(&job)) return false;
  Replayer* const replayer = replay.replayer.get();
  if (replayer != nullptr) replayer->set_phase(range_of(settings_.config, set) + ", layer times");
  Replayer::LayerTimes& times = layer_times_[&job] = time_layers(job.workload, replayer);
  const bool has_clock = from_rank0(testbed_.control, int{testbed_.has_clock()}) != 0;
  if (!has_clock) return false;
  // The samples of such a job are corrected to the speed for which its link and plans are made.
  const bool is_corrected_to_ratio = job.ratio && settings_.corrects_speed(job);
  if (!matches_compute_alone(times, replayer, is_corrected_to_ratio ? 0.2 : 0.1)) {
    timed_batches_.erase(batch_key(job.workload));
    times = time_layers(job.workload, replayer);
  }
  return ratio_jobs().refit_link(job, backward_pass(times));
}

CostModel CalibratedCosts::measure_copies(Bytes largest) {
  testbed_.announce("calibrating copies");
  const MeasuredCosts measured = calibrator().measure_copies(largest, budget_.calibration_share());
  if (measured.stopped) throw StoppedBySignal();
  MeasuredCost table;
  for (const CalibrationPoint& point : measured.variants.at(0).points)
    table.points.emplace_back(point.bytes, point.ns);
  return table;
}

OverlapCosts CalibratedCosts::measure_overlap(const CaseSet& set, Profile profile,
                                              Replayer* replayer) {
  const bool real = settings_.real_compute;
  const std::tuple key(real ? set.job : nullptr, real ? set.shape.network() : NetworkName(),
                       label_of(set.compressor));
  if (overlaps_.contains(key)) return overlaps_.at(key);
  testbed_.announce(set.title_with_ranks() + ": calibrating the cost of overlap");
  profile.bucket_overhead_ns = 0;
  Replay probe_replay;
  if (!real) {
    const LoadedWorkload probe{
        .workload = overhead_probe(profile.grad_dtype), .costs = {}, .ratio = set.job->ratio};
    profile.tensors = times_of(probe.workload).tensors;
    profile.forward_ns = 0;
    probe_replay =
        testbed_.make_replay({&probe, set.shape, set.compressor, set.spec, set.simulated_cost});
    replayer = probe_replay.replayer.get();
    if (replayer != nullptr) replayer->set_ranges({});
  } else if (replayer != nullptr) {
    replayer->set_phase(range_of(settings_.config, set) + ", cost of overlap");
  }
  Nanoseconds time = real ? 120e9 : 1e9;
  if (budget_.limited()) time = std::min(time, budget_.share() / 5);
  Lockstep ranks(testbed_.control, replayer, {.finish_by = now() + static_cast<Stamp>(time)},
                 stop_requested);
  const OverlapRounds rounds = real ? overlap_rounds(settings_.config) : OverlapRounds();
  const ProbedLayers layers = probed_layers(real, settings_.on_gpus(), set.shape.running_ranks);
  const OverlapCosts costs =
      measure_overlap_costs(ranks, TimeModel(profile), layers, rounds).value_or(OverlapCosts{});
  if (ranks.interrupted()) throw StoppedBySignal();
  return overlaps_[key] = costs;
}

RankGroupCalibrator CalibratedCosts::calibrator(QuickCalibration setting) {
  return {testbed_.group(),      testbed_.control, testbed_.backend,
          settings_.config.seed, setting,          stop_requested};
}

}  // namespace mergewise
