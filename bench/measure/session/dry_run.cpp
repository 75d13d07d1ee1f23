// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/dry_run.hpp"

#include "bench/core/table.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/measure/result/json_values.hpp"
#include "bench/measure/session/case_set.hpp"
#include "bench/measure/session/sweep.hpp"
#include "bench/measure/session/workload_compute.hpp"
#include "kernels/compute/convolution_plan.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <optional>

namespace mergewise {
namespace {

// The cases of one workload, number of ranks and compressor.
struct DryGroup {
  const Workload* workload = nullptr;
  int ranks = 1;
  std::string compressor;
  std::vector<std::string> strategies{};
  std::vector<std::string> skipped{};
  std::size_t cases = 0;  // the strategies times the NCCL settings
  Bytes memory = 0;
};

struct DryRun {
  std::vector<DryGroup> groups;
  std::size_t cases = 0;
  Bytes memory = 0;
  std::optional<Nanoseconds> longest_ns;
  std::optional<Nanoseconds> compute_ns;  // of all samples; unknown for real GEMMs
};

// Whether a strategy can be planned depends on which costs exist, and not on their values. So any
// costs can stand in for those that a run calibrates.
CaseSet plan_without_calibrating(const RunConfig& config, const LoadedWorkload& loaded, int ranks,
                                 const ChoiceConfig& compressor) {
  CollectiveCost any;
  any.isolated = CostModel(LinearCost{50e3, 1});
  CaseSet set;
  set.profile = make_profile(
      loaded.workload, config.link && config.link->ranks > 0 ? config.link->ranks : ranks,
      loaded.costs.all_reduce ? loaded.costs : CollectiveCosts{any, any, any, any});
  const auto pinned = loaded.profile.compressors.find(compressor.id);
  const bool is_pinned = loaded.costs.all_reduce && pinned != loaded.profile.compressors.end();
  compress_set(set, compressor, is_pinned ? pinned->second : CompressorCost{}, config.seed);
  plan_strategies(set, loaded.cases ? loaded.cases->strategies : config.strategies);
  return set;
}

DryGroup dry_group(const RunConfig& config, const LoadedWorkload& loaded, int ranks,
                   const ChoiceConfig& compressor) {
  DryGroup group{&loaded.workload, ranks, label_of(compressor)};
  const CaseSet set = plan_without_calibrating(config, loaded, ranks, compressor);
  for (const PlannedStrategy& planned : set.strategies)
    group.strategies.push_back(planned.strategy);
  for (const SkippedStrategy& left : set.left_out) group.skipped.push_back(left.strategy.strategy);
  const auto settings =
      1 + std::count_if(config.nccl_sweep.begin(), config.nccl_sweep.end(),
                        [&](const auto& nccl) { return can_be_swept(config, nccl, ranks); });
  group.cases = group.strategies.size() * static_cast<std::size_t>(settings);
  group.memory = settings * gradient_memory(config, loaded, {compressor}, ranks);
  if (config.compute.mode == "gemm") {
    const std::vector<LayerWork>& layers = loaded.workload.layers;
    const bool cudnn = config.compute.convolutions == "cudnn";
    group.memory +=
        (config.device == "cuda" ? make_gpu_plan(layers, cudnn) : make_gemm_plan(layers)).memory();
  }
  return group;
}

DryRun work_out(const RunConfig& config, const std::vector<LoadedWorkload>& workloads,
                int launches) {
  DryRun run;
  for (const int ranks : config.ranks) {
    for (const LoadedWorkload& loaded : workloads) {
      for (const auto& compressor : loaded.cases ? loaded.cases->compressors : config.compressors)
        run.groups.push_back(dry_group(config, loaded, ranks, compressor));
    }
  }
  Nanoseconds passes_ns = 0;
  for (const DryGroup& group : run.groups) {
    run.cases += group.cases;
    run.memory = std::max(run.memory, group.memory);
    passes_ns += static_cast<double>(group.cases) *
                 (group.workload->forward_ns + group.workload->backward_ns());
  }
  if (config.budget_ns > 0) run.longest_ns = config.budget_ns * launches;
  if (config.compute.mode == "timed")
    run.compute_ns = passes_ns * config.accumulation * config.iterations.max * launches;
  return run;
}

std::string minutes_text(Nanoseconds time) {
  return time < 120e9 ? human_time(time) : fixed(time / 60e9, 1) + " min";
}

std::string longest_time_text(const DryRun& run) {
  if (run.longest_ns) {
    return minutes_text(*run.longest_ns) + " by the budget, plus the rendezvous and the report";
  }
  const std::string text = "no limit, so set one with --budget";
  if (!run.compute_ns) return text;
  return text + "; the simulated compute of all samples alone takes up to " +
         minutes_text(*run.compute_ns);
}

std::string dry_run_text(const RunConfig& config, const DryRun& run) {
  std::vector<std::vector<std::string>> rows;
  for (const DryGroup& group : run.groups) {
    std::string strategies = join(group.strategies);
    if (!group.skipped.empty()) strategies += " (skipped: " + join(group.skipped) + ")";
    rows.push_back({fmt::format("{}, batch {}", group.workload->name, group.workload->batch),
                    group.compressor, strategies, std::to_string(group.ranks),
                    std::to_string(group.cases), human_bytes(group.memory)});
  }
  const bool gpu = config.device == "cuda";
  return fmt::format(
      "Device: {}; collective library: {}\n\n{}\nCases:        {}\n"
      "Memory:       at least {} {}\nLongest time: {}\n"
      "The config is valid. Nothing was started{}.\n",
      config.device, gpu ? "NCCL" : "Gloo",
      format_table({"workload", "compressor", "strategies", "ranks", "cases", "memory"}, rows, 3),
      run.cases, human_bytes(run.memory),
      gpu ? "on each rank's GPU, plus that of CUDA and NCCL" : "for each rank",
      longest_time_text(run), gpu ? ", and no GPU was checked" : "");
}

nlohmann::json dry_run_json(const RunConfig& config, const DryRun& run) {
  nlohmann::json groups = nlohmann::json::array();
  for (const DryGroup& group : run.groups) {
    groups.push_back({{"workload", group.workload->name},
                      {"batch", group.workload->batch},
                      {"ranks", group.ranks},
                      {"compressor", group.compressor},
                      {"strategies", group.strategies},
                      {"skipped", group.skipped},
                      {"cases", group.cases},
                      {"memory_bytes", group.memory}});
  }
  return {{"schema", "mergewise/dry_run/1"},
          {"config", to_json(config)},
          {"groups", groups},
          {"cases", run.cases},
          {"memory_bytes", run.memory},
          {"longest_ns", or_null(run.longest_ns)},
          {"simulated_compute_ns", or_null(run.compute_ns)}};
}

}  // namespace

std::string dry_run(const RunConfig& config, const std::vector<LoadedWorkload>& workloads,
                    int launches, const std::string& format) {
  const DryRun run = work_out(config, workloads, launches);
  if (format != "json") return dry_run_text(config, run);
  return dry_run_json(config, run).dump(2, ' ', false, nlohmann::json::error_handler_t::replace) +
         "\n";
}

}  // namespace mergewise
