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
int gpus_used(const RunConfig& config) {
  return *std::max_element(config.ranks.begin(), config.ranks.end());
}

constexpr const char* kNcclFix = "leave it out, or install a later NCCL (docs/install.md)";

std::string why_no_tf32(const RunConfig& config) {
  const char* const allowed = std::getenv("NVIDIA_TF32_OVERRIDE");
  if (allowed != nullptr && std::string_view(allowed) == "0") return "NVIDIA_TF32_OVERRIDE is 0";
  return load_gpu_module().unsupported_precision("tf32", gpus_used(config));
}

}  // namespace

GpuOptions gpu_options(const RunConfig& config) {
  return {config.compute, config.nccl.value_or(RunConfig::Nccl{}), config.activity};
}

std::unique_ptr<Backend> make_backend(const std::string& device, const RankIdentity& identity,
                                      const GpuOptions& gpu) {
  if (is_gpu(device)) return load_gpu_module().make_backend(identity, gpu);
  return make_host_backend();
}

nlohmann::json environment_of(const Backend& backend) {
  nlohmann::json environment = capture_environment();
  backend.describe(environment);
  return environment;
}

void check_device(const std::string& device) {
  if (is_gpu(device)) (void)load_gpu_module().devices();
}

void check_backend(const RunConfig& config) {
  check_device_rules(config);
  check_overrides(config);
  check_variables(config.device);
  check_device(config.device);
  if (!is_gpu(config.device)) return;
  const GpuModule& gpus = load_gpu_module();
  if (config.compute.precision != "mixed") {
    reject_unsupported(config, "compute",
                       gpus.unsupported_precision(config.compute.precision, gpus_used(config)),
                       "write 'precision: fp32' or 'precision: mixed'");
  }
  reject_unsupported(config, "nccl", gpus.unsupported_setting(gpu_options(config).nccl), kNcclFix);
  if (config.activity) (void)load_activity_module();
}

std::vector<std::string> choose_precision(RunConfig& config) {
  if (!is_gpu(config.device) || config.compute.mode != "gemm") return {};
  const std::string why_not = why_no_tf32(config);
  config.compute.precision = why_not.empty() ? "tf32" : "fp32";
  if (why_not.empty())
    return {"the GEMMs run in TF32; a run config's 'compute.precision' chooses another"};
  return {"the GEMMs run in fp32, because " + why_not};
}

std::vector<std::string> resolve_mixed_precision(RunConfig& config) {
  std::string& precision = config.compute.precision;
  if (precision != "mixed") return {};
  if (!is_gpu(config.device)) {
    precision = "fp32";
    return {"mixed precision is fp32 on CPUs"};
  }
  const std::string why_not = load_gpu_module().unsupported_precision("bf16", gpus_used(config));
  precision = why_not.empty() ? "bf16" : "fp16";
  return {"mixed precision is " + precision + (why_not.empty() ? "" : ", because " + why_not)};
}

std::vector<std::string> drop_unsupported_settings(RunConfig& config) {
  // Over an emulated link these settings are skipped with any NCCL.
  if (config.nccl_sweep.empty() || config.link) return {};
  std::vector<RunConfig::Nccl> kept;
  std::vector<std::string> notes;
  std::string why;
  for (std::size_t i = 0; i < config.nccl_sweep.size(); ++i) {
    why = load_gpu_module().unsupported_setting(config.nccl_sweep[i]);
    if (why.empty()) {
      kept.push_back(config.nccl_sweep[i]);
    } else {
      notes.push_back(
          fmt::format("setting {} of 'nccl_sweep' is left out, because {}", i + 1, why));
    }
  }
  if (kept.empty()) reject_unsupported(config, "nccl_sweep", why, kNcclFix);
  config.nccl_sweep = std::move(kept);
  return notes;
}

std::vector<std::string> compute_as_in_training(RunConfig& config, const std::string& arithmetic) {
  const bool real = config.compute.mode == "gemm";
  if (!is_gpu(config.device)) {
    if (!real || arithmetic.empty() || arithmetic == "fp32") return {};
    throw InputError(
        fmt::format("--arithmetic {}: CPUs run their GEMMs in fp32; add --device cuda, or --gpu "
                    "for modeled layer times",
                    arithmetic));
  }
  config.compute.priority = "own";
  const std::string priority =
      "compute and communication have equal priority, as in DDP; only fsdp and horovod communicate "
      "at a higher one";
  if (!real) return {priority};
  config.compute.precision = arithmetic.empty() ? "mixed" : arithmetic;
  if (arithmetic.empty())
    return {resolve_mixed_precision(config).front() +
                "; --arithmetic chooses another precision for the GEMMs",
            priority};
  std::string why_not = load_gpu_module().unsupported_precision(arithmetic, gpus_used(config));
  if (arithmetic == "tf32") why_not = why_no_tf32(config);
  if (why_not.empty()) return {priority};
  throw UnsupportedError(fmt::format("--arithmetic {}: {}; use fp16 or fp32", arithmetic, why_not));
}

}  // namespace mergewise
