// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/gpu_variables.hpp"

#include "bench/core/device_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/runtime/collective/nccl_conf.hpp"

#include <fmt/format.h>
#include <strings.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <optional>

namespace mergewise {
namespace {

enum class VariableEffect {
  kVoids,     // unless it is 0
  kDisturbs,  // if it is from 1 to `limit`
  kSetsMinCtas,
  kSetsMaxCtas,
  kRaisesChannels,  // after NCCL has applied the limits of the CTAs
  kLowersChannels,
  kSetsCtas,  // of the kernels on symmetric memory
  kSetsCtaPolicy,
  kForbidsTf32  // if it is 0
};

struct ListedVariable {
  const char* name;
  VariableEffect effect;
  const char* consequence = "";
  long limit = 0;
};

constexpr std::array<ListedVariable, 14> kListedVariables{{
    {"CUDA_LAUNCH_BLOCKING", VariableEffect::kVoids,
     "makes the host wait for every kernel, so nothing overlaps"},
    {"CUDA_DEVICE_MAX_CONNECTIONS", VariableEffect::kDisturbs,
     "gives all streams one hardware queue, so they may wait for each other", 1},
    {"CUDA_MPS_ACTIVE_THREAD_PERCENTAGE", VariableEffect::kDisturbs,
     "leaves this process only a part of the GPU under MPS", 99},
    {"NCCL_CHECK_POINTERS", VariableEffect::kDisturbs, "adds latency to every collective", 1},
    {"NCCL_MIN_CTAS", VariableEffect::kSetsMinCtas},
    {"NCCL_MAX_CTAS", VariableEffect::kSetsMaxCtas},
    {"NCCL_MIN_NCHANNELS", VariableEffect::kRaisesChannels},
    {"NCCL_MIN_NRINGS", VariableEffect::kRaisesChannels},
    {"NCCL_MIN_P2P_NCHANNELS", VariableEffect::kRaisesChannels},
    {"NCCL_SYM_CTAS", VariableEffect::kSetsCtas},
    {"NCCL_MAX_NCHANNELS", VariableEffect::kLowersChannels},
    {"NCCL_MAX_NRINGS", VariableEffect::kLowersChannels},
    {"NCCL_CTA_POLICY", VariableEffect::kSetsCtaPolicy},
    {"NVIDIA_TF32_OVERRIDE", VariableEffect::kForbidsTf32},
}};

bool is_read_by_nccl(const ListedVariable& variable) {
  return std::string_view(variable.name).starts_with("NCCL_");
}

// Like NCCL, it ignores a value that does not begin with a number, and whatever follows one.
std::optional<long> leading_number(const std::string& value) {
  char* end = nullptr;
  const long number = std::strtol(value.c_str(), &end, 0);
  return end != value.c_str() ? std::optional(number) : std::nullopt;
}

// Returns the key of these settings that the value contradicts, or null.
const char* overridden_key(VariableEffect effect, const std::string& value,
                           const RunConfig::Nccl& nccl) {
  using enum VariableEffect;
  const std::optional<long> number = leading_number(value);
  if (effect == kSetsCtaPolicy) {
    const bool agrees = number ? *number == (nccl.cta_policy == CtaPolicy::kZero ? 2 : 1)
                               : strcasecmp(value.c_str(), name_of(nccl.cta_policy)) == 0;
    return nccl.cta_policy == CtaPolicy::kDefault || agrees ? nullptr : "nccl.cta_policy";
  }
  if (!number || *number <= 0) return nullptr;
  const bool sets = effect == kSetsMinCtas || effect == kSetsMaxCtas || effect == kSetsCtas;
  const bool raises = sets || effect == kRaisesChannels;
  const bool lowers = sets || effect == kLowersChannels;
  if (nccl.max_ctas > 0 &&
      (effect == kSetsMaxCtas ? *number != nccl.max_ctas : raises && *number > nccl.max_ctas))
    return "nccl.max_ctas";
  if (nccl.min_ctas > 0 &&
      (effect == kSetsMinCtas ? *number != nccl.min_ctas : lowers && *number < nccl.min_ctas))
    return "nccl.min_ctas";
  return nullptr;
}

const char* overridden_key(const ListedVariable& variable, const std::string& value,
                           const RunConfig& config) {
  if (variable.effect == VariableEffect::kForbidsTf32) {
    const bool asked =
        config.compute.mode == ComputeMode::kGemm && config.compute.precision == Precision::kTf32;
    return asked && value == "0" ? "compute.precision" : nullptr;
  }
  // NCCL sends nothing over an emulated link.
  if (config.link || variable.effect == VariableEffect::kVoids ||
      variable.effect == VariableEffect::kDisturbs)
    return nullptr;
  const RunConfig::Nccl base = config.nccl.value_or(RunConfig::Nccl{});
  const auto changes_ctas = [&](const RunConfig::Nccl& swept) {
    return swept.min_ctas != base.min_ctas || swept.max_ctas != base.max_ctas ||
           swept.cta_policy != base.cta_policy;
  };
  if (std::ranges::any_of(config.nccl_sweep, changes_ctas)) return "nccl_sweep";
  return config.nccl ? overridden_key(variable.effect, value, *config.nccl) : nullptr;
}

}  // namespace

GpuVariables own_gpu_variables() {
  GpuVariables variables;
  for (const ListedVariable& variable : kListedVariables) {
    if (is_read_by_nccl(variable)) {
      if (const auto value = nccl_setting(variable.name)) variables[variable.name] = *value;
    } else if (const char* value = std::getenv(variable.name)) {
      variables[variable.name] = value;
    }
  }
  return variables;
}

std::vector<Finding> variable_findings(const GpuVariables& variables) {
  std::vector<Finding> findings;
  for (const ListedVariable& variable : kListedVariables) {
    const auto found = variables.find(variable.name);
    if (found == variables.end()) continue;
    const long number = leading_number(found->second).value_or(0);
    const bool voids = variable.effect == VariableEffect::kVoids && number != 0;
    if (!voids && (number < 1 || number > variable.limit)) continue;
    findings.push_back(
        {"variable",
         voids,
         {},
         fmt::format("{}={} {}", variable.name, excerpt(found->second), variable.consequence),
         voids ? "unset it" : "unset it, unless your training has it too"});
  }
  return findings;
}

void check_variables(DeviceKind device) {
  if (!is_gpu(device)) return;
  for (const Finding& finding : variable_findings(own_gpu_variables())) {
    if (finding.must_fix) throw InputError(finding.text + ": " + finding.remedy);
  }
}

std::string variable_warnings(DeviceKind device) {
  return is_gpu(device) ? warning_lines(variable_findings(own_gpu_variables())) : "";
}

std::vector<std::string> variables_that_override(const RunConfig::Nccl& nccl) {
  std::vector<std::string> names;
  for (const auto& [name, value] : own_gpu_variables()) {
    const auto* const listed = std::ranges::find(kListedVariables, name, &ListedVariable::name);
    if (overridden_key(listed->effect, value, nccl) != nullptr) names.push_back(name);
  }
  return names;
}

void check_overrides(const RunConfig& config, const GpuVariables& variables) {
  if (!is_gpu(config.device)) return;
  for (const ListedVariable& variable : kListedVariables) {
    const auto found = variables.find(variable.name);
    if (found == variables.end() || found->second.empty()) continue;
    const char* const key = overridden_key(variable, found->second, config);
    if (key == nullptr) continue;
    throw InputError(fmt::format(
        "{}: {} would override '{}' with its value {}: unset it{}, or leave that key out",
        config.source.string(), variable.name, key, excerpt(found->second),
        is_read_by_nccl(variable) ? ", in nccl.conf too" : ""));
  }
}

}  // namespace mergewise
