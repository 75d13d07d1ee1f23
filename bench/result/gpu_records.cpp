// SPDX-License-Identifier: Apache-2.0
#include "bench/result/gpu_records.hpp"

#include "bench/core/text.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <utility>

namespace mergewise {
namespace {

// These are the bits of nvml.h, with the names of nvidia-smi.
constexpr std::uint64_t kPowerCap = 0x4;
constexpr std::pair<std::uint64_t, const char*> kThrottleReasons[]{
    {kPowerCap, "sw_power_cap"},
    {0x8, "hw_slowdown"},
    {0x20, "sw_thermal_slowdown"},
    {0x40, "hw_thermal_slowdown"},
    {0x80, "hw_power_brake_slowdown"}};

std::string layers_text(const GpuCompute& compute) {
  const std::string layers = "The layers ran in " + compute.precision +
                             (compute.pace ? " at the pace of eager PyTorch" : "");
  const int all = compute.cudnn_convolutions + compute.gemm_convolutions;
  if (all == 0) return layers + ".";
  if (compute.gemm_convolutions == 0) {
    return fmt::format("{}, and {} of {} with cuDNN.", layers, all, counted(all, "convolution"));
  }
  return fmt::format(
      "{}, and {} of {} as GEMMs, because {}. GEMMs are often slower than cuDNN, and then hide "
      "more communication.",
      layers, compute.gemm_convolutions, counted(all, "convolution"), compute.gemm_reason);
}

}  // namespace

void GpuClocks::add(const GpuClocks& other) {
  for (const auto value : {&GpuClocks::sm_mhz, &GpuClocks::max_sm_mhz, &GpuClocks::memory_mhz,
                           &GpuClocks::power_limit_mw}) {
    const unsigned theirs = other.*value;
    if (theirs != 0 && (this->*value == 0 || theirs < this->*value)) this->*value = theirs;
  }
  events |= other.events;
  readings += other.readings;
}

std::vector<std::string> GpuClocks::throttled_by() const {
  std::vector<std::string> names;
  for (const auto& [bit, name] : kThrottleReasons) {
    if ((events & bit) != 0) names.emplace_back(name);
  }
  return names;
}

std::vector<std::string> GpuClocks::slowed_by() const {
  constexpr double kUsualShare = 0.9;
  const bool is_near_maximum = max_sm_mhz > 0 && sm_mhz >= kUsualShare * max_sm_mhz;
  return GpuClocks{.events = is_near_maximum ? events & ~kPowerCap : events}.throttled_by();
}

void to_json(nlohmann::json& out, const GpuClocks& clocks) {
  const auto known = [](auto value) {
    return value > 0 ? nlohmann::json(value) : nlohmann::json();
  };
  out = {{"sm_mhz", known(clocks.sm_mhz)},
         {"max_sm_mhz", known(clocks.max_sm_mhz)},
         {"memory_mhz", known(clocks.memory_mhz)},
         {"power_limit_w", known(clocks.power_limit_mw / 1e3)},
         {"throttled_by", clocks.throttled_by()},
         {"readings", clocks.readings}};
}

void from_json(const nlohmann::json& in, GpuClocks& clocks) {
  const std::vector<std::string> names = in.at("throttled_by");
  const auto number = [&](const char* key, double factor) {
    const nlohmann::json value = in.value(key, nlohmann::json());
    return value.is_null() ? 0U : static_cast<unsigned>(std::llround(factor * value.get<double>()));
  };
  clocks = {.sm_mhz = number("sm_mhz", 1),
            .max_sm_mhz = number("max_sm_mhz", 1),
            .memory_mhz = number("memory_mhz", 1),
            .power_limit_mw = number("power_limit_w", 1e3),
            .readings = in.at("readings")};
  for (const auto& [bit, name] : kThrottleReasons) {
    if (std::ranges::contains(names, name)) clocks.events |= bit;
  }
}

std::string compute_text(const GpuCompute& compute) {
  if (compute.capture_error.empty()) return layers_text(compute);
  return fmt::format(
      "{} The host called cuDNN directly, which is slower than the usual graphs, because their "
      "capture failed: {}.",
      layers_text(compute), compute.capture_error);
}

}  // namespace mergewise
