// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/terminal/costs_text.hpp"

#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/measure/result/untimed.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace mergewise {
namespace {

std::string model_options(const RunConfig& config, const WorkloadConfig& workload) {
  if (!workload.file.empty()) return "--file " + shell_word(workload.file);
  if (workload.model.empty() || workload.image_size > 0 || workload.sequence_length > 0 ||
      !workload.arithmetic.empty())
    return "--file MODEL.yaml";
  std::string options =
      fmt::format("--model {} --batch {}", shell_word(workload.model), workload.batch);
  if (workload.lora > 0) options += fmt::format(" --lora {}", workload.lora);
  return config.compute.mode == "timed"
             ? options + " --accelerator " + shell_word(config.compute.accelerator)
             : options;
}

std::string calibrate_line(const RunConfig& config, const WorkloadConfig& workload,
                           const LoadedWorkload& loaded, bool local) {
  std::string line = "mergewise calibrate " + model_options(config, workload);
  if (local)
    line += fmt::format(" --ranks {}", *std::max_element(config.ranks.begin(), config.ranks.end()));
  if (config.device != "cpu") line += " --device " + config.device;
  if (config.device != "cpu" && config.compute.mode == "gemm")
    line += " --arithmetic " + config.compute.precision;
  if (config.link) line += fmt::format(" --link {},{}", config.link->a_us, config.link->gbps);
  if (loaded.converted_from) line += fmt::format(" --grad-dtype {}", name_of(config.grad_dtype));
  if (config.buffers == "copy") line += " --buffers copy";
  std::set<std::string> ids{"none"};  // A profile has one cost for each id.
  for (const ChoiceConfig& compressor : config.compressors) {
    std::string label = label_of(compressor);
    std::replace(label.begin(), label.end(), ' ', ',');
    if (ids.insert(compressor.id).second) line += " --compressor " + label;
  }
  return line + " --variants back_to_back --out profile.json";
}

// A line for each number of ranks.
std::string calibrated_text(const Result& result) {
  std::string text;
  std::set<int> seen;
  for (const Calibration& calibration : result.calibrations) {
    if (calibration.collective != "all_reduce" || calibration.variant != "back_to_back") continue;
    const int ranks = result.profiles.at(calibration.profile).ranks.value_or(1);
    if (!seen.insert(ranks).second) continue;
    text +=
        fmt::format("Costs:  calibrated in this run; an all-reduce on {} has a latency of about {}",
                    counted(ranks, "rank"), human_time(calibration.fit.line.a_ns));
    // As in nccl-tests, it is that of a measured size, with the latency included.
    const auto largest = std::ranges::max_element(calibration.points, {}, &CalibrationPoint::bytes);
    if (largest != calibration.points.end() && largest->ns > 0) {
      const double rate = static_cast<double>(largest->bytes) / largest->ns;
      text += fmt::format(", and a bus bandwidth of {:.4g} GB/s at {}",
                          bus_factor(Collective::kAllReduce, ranks) * rate,
                          human_bytes(largest->bytes));
    }
    text += "\n";
  }
  return text;
}

}  // namespace

std::string costs_text(const RunConfig& config, const std::vector<LoadedWorkload>& workloads,
                       const Result& result, bool local) {
  const auto untimed = [](const CaseRecord& record) {
    return why_untimed(record.flags).has_value();
  };
  if (std::any_of(result.cases.begin(), result.cases.end(), untimed)) return "";
  std::string pinned;
  std::string example;
  for (std::size_t i = 0; i < workloads.size(); ++i) {
    if (workloads[i].costs.all_reduce) {
      pinned +=
          fmt::format("Costs:  pinned by the profile {}\n", config.workloads[i].profile.string());
    } else if (example.empty()) {
      example = calibrate_line(config, config.workloads[i], workloads[i], local);
    }
  }
  const std::string calibrated = calibrated_text(result);
  // `calibrate` has no emulated link for GPUs.
  if (calibrated.empty() || (config.link && config.device != "cpu")) return pinned + calibrated;
  return pinned + calibrated +
         "        The next run's plans may differ. To pin the costs, use `workloads: [{profile: "
         "profile.json}]` of\n        " +
         example + "\n";
}

}  // namespace mergewise
