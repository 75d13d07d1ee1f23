// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/backend.hpp"

#include "bench/core/device_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/loaders/device_rules.hpp"
#include "bench/result/environment.hpp"
#include "bench/runtime/backend/gpu_module.hpp"
#include "bench/runtime/backend/gpu_variables.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cstdlib>
#include <string_view>
#include <utility>

namespace mergewise {
namespace {

void reject_unsupported(const RunConfig& config, const char* key, const std::string& why,
                        const char* fix) {
  if (why.empty()) return;
  throw UnsupportedError(fmt::format("{}: in '{}', {}: {}", config.source.string(), key, why, fix));
}

// The ranks of a host take its GPUs in order, so later GPUs do not matter.
int gpus_used(const RunConfig& config) { return config.most_running_ranks(); }

bool is_tf32_forbidden() {
  const char* const allowed = std::getenv("NVIDIA_TF32_OVERRIDE");
  return allowed != nullptr && std::string_view(allowed) == "0";
}

}  // namespace

GpuOptions gpu_options(const RunConfig& config) {
  return {.compute = config.compute,
          .nccl = config.nccl.value_or(RunConfig::Nccl{}),
          .activity = config.activity,
          .is_profiled = config.is_profiled || config.nvtx != RangeLevel::kOff};
}

std::unique_ptr<Backend> make_backend(DeviceKind device, const RankIdentity& identity,
                                      const GpuOptions& gpu) {
  if (is_gpu(device)) return load_gpu_module().make_backend(identity, gpu);
  return make_host_backend(gpu.compute.mode);
}

nlohmann::json environment_of(const Backend& backend) {
  nlohmann::json environment = capture_environment();
  backend.describe(environment);
  return environment;
}

void check_device(DeviceKind device) {
  if (is_gpu(device)) (void)load_gpu_module().devices();
}

void check_backend(const RunConfig& config) {
  check_device_rules(config);
  check_overrides(config);
  check_variables(config.device);
  check_device(config.device);
  if (!is_gpu(config.device)) return;
  const GpuModule& gpus = load_gpu_module();
  reject_unsupported(config, "compute",
                     gpus.unsupported_precision(config.compute.precision, gpus_used(config)),
                     "write 'precision: fp32' or 'precision: mixed'");
  reject_unsupported(config, "nccl", gpus.unsupported_setting(gpu_options(config).nccl),
                     kLaterNcclRemedy);
  if (config.activity) (void)load_activity_module();
}

void check_arithmetic_flag(const RunConfig& config) {
  if (!is_gpu(config.device) || config.compute.mode != ComputeMode::kGemm) return;
  check_device(config.device);
  const Precision precision = config.compute.precision;
  const std::string why_not =
      precision == Precision::kTf32 && is_tf32_forbidden()
          ? "NVIDIA_TF32_OVERRIDE is 0"
          : load_gpu_module().unsupported_precision(precision, gpus_used(config));
  if (why_not.empty()) return;
  throw UnsupportedError(
      fmt::format("--arithmetic {}: {}; use fp16 or fp32", name_of(precision), why_not));
}

GpuFacts gpu_facts(const std::vector<RunConfig::Nccl>& settings) {
  const GpuModule& gpus = load_gpu_module();
  const std::vector<UsableGpu> devices = gpus.devices();
  GpuFacts facts{.count = static_cast<int>(devices.size())};
  // The first `used` GPUs have bf16 once this ends.
  for (int used = devices.back().number + 1;
       !gpus.unsupported_precision(Precision::kBf16, used).empty(); --used)
    facts.first_without_bf16 = used - 1;
  for (const RunConfig::Nccl& setting : settings) {
    if (std::string why = gpus.unsupported_setting(setting); !why.empty())
      facts.unsupported_settings.emplace_back(setting, std::move(why));
  }
  return facts;
}

}  // namespace mergewise
