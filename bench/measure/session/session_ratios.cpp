// SPDX-License-Identifier: Apache-2.0
// Implements what a Session measures and records for the workloads that ask for a `comm_ratio`.
#include "bench/core/error.hpp"
#include "bench/loaders/resized_workload.hpp"
#include "bench/measure/session/records.hpp"
#include "bench/measure/session/session.hpp"
#include "bench/measure/session/stop_signals.hpp"
#include "bench/result/untimed.hpp"
#include "bench/runtime/backend/workload_compute.hpp"
#include "bench/runtime/replay/exchange.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <numeric>

namespace mergewise {

BatchSearch Session::batch_search(const LoadedWorkload& loaded, int ranks) {
  const BatchResizer resizer(loaded);
  std::int64_t largest = largest_batch([&](std::int64_t batch) {
    try {
      // The margin is for what libraries allocate later.
      if (takes_part(ranks))
        check_memory(loaded, resizer.at(batch + batch / 8).workload.layers, ranks);
      return true;
    } catch (const std::runtime_error&) {
      return false;
    }
  });
  for (const std::string& other : control_.all_gather(std::to_string(largest)))
    largest = std::min<std::int64_t>(largest, std::stoll(other));
  const auto backward = [this, resizer, ranks](std::int64_t batch) {
    if (std::ranges::count(control_.all_gather(stop_requested() ? "stop" : ""), "stop") > 0) {
      stopped_searching_ = true;
      return std::numeric_limits<double>::max();
    }
    const LoadedWorkload probe = resizer.at(batch);
    announce(fmt::format("{}: timing batch {}", probe.workload.name, batch));
    const auto compute =
        takes_part(ranks) ? make_compute(backend_, probe.workload, false) : nullptr;
    Replay replay;
    if (Communicator* const communicator = groups_.at(ranks).communicator()) {
      replay = make_replay(probe, {"none", {}}, *compute, *communicator, gpu_options(config_).nccl);
      replay.replayer->set_ranges({});
    }
    const auto times = measure_layers(control_, replay.replayer.get(), 3).backward_ns;
    return from_rank0(control_, std::accumulate(times.begin(), times.end(), 0.0));
  };
  return {backward, largest};
}

bool Session::fit_open_sets(std::vector<OpenSet>& sets, int ranks, const KeptFits& kept) {
  const RankGroup& group = groups_.at(ranks);
  const bool has_clock = from_rank0(control_, int{!why_untimed(group.connection.flags)}) != 0;
  const auto search = [&](const LoadedWorkload& loaded) { return batch_search(loaded, ranks); };
  const auto& jobs = fitted_[ranks] =
      fit_ratios(workloads_, {ranks, group.ranks, group.costs, has_clock, search}, kept);
  for (std::size_t i = 0; i < sets.size() && !stopped_searching_; ++i) {
    const auto job = jobs.find(sets[i].loaded);
    if (sets[i].ranks != ranks || job == jobs.end()) continue;
    sets[i].loaded = &job->second;
    shares_.revise(i, guessed_need(config_, job->second, ranks, *sets[i].compressor));
  }
  return !stopped_searching_;
}

void Session::record_skipped(const OpenSet& open) {
  shares_.finish(0);
  if (writer_ == nullptr) return;
  const LoadedWorkload& loaded = *open.loaded;
  CaseSet set = describe_set(loaded, loaded.workload, open.ranks, *open.compressor);
  const std::string& reason = loaded.ratio.value().skipped;
  for (const ChoiceConfig& choice : strategies_of(config_, loaded, *open.compressor))
    set.left_out.push_back(leave_out(choice, reason));
  if (const StoredSet* stored = loaded.stored_set(open.ranks, *open.compressor))
    add_ready_plans(set, stored->plans);
  for (const StrategyCommand& command : loaded.commands)
    add_ready_plans(set, {{command.name, {}, reason}});
  add_to_result(set, loaded.costs.all_reduce ? std::vector<Calibration>{}
                                             : groups_.at(open.ranks).calibrations);
  writer_->finish_set(make_records(set, {}, block(), config_.seed), {}, {});
}

}  // namespace mergewise
