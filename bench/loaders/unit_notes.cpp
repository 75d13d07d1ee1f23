// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/unit_notes.hpp"

#include "bench/core/median.hpp"
#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/data_directory.hpp"
#include "workloads/workload.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

/// Nobody means buckets of a GiB or more that each hold all gradients.
bool looks_like_bytes(const std::string& caps, const std::vector<ProfileTensor>& tensors) {
  if (as_id(caps) == "none") return false;
  const std::vector<Bytes> sizes = parse_size_list(caps, "option 'caps'");
  Bytes total = 0;
  for (const ProfileTensor& tensor : tensors) total += tensor.bytes;
  return *std::ranges::min_element(sizes) > std::max(total, 1023 * kMebibyte);
}

}  // namespace

std::vector<std::string> cap_notes(const ChoiceConfig& strategy,
                                   const std::vector<ProfileTensor>& tensors) {
  std::vector<std::string> notes;
  for (const auto& [name, typed] : strategy.options.values()) {
    if (name == "caps" && looks_like_bytes(to_string(typed), tensors)) {
      notes.push_back(fmt::format(
          "caps of {} count MiB, as PyTorch's do, and each of these holds all gradients: write a "
          "unit if you meant bytes, as in 4096B",
          strategy.id));
    }
    if (!name.ends_with("cap_bytes") && name != "fusion_bytes") continue;
    const OptionValue value = in_own_unit(name, typed);
    if (std::holds_alternative<std::string>(value)) continue;
    const auto* integer = std::get_if<std::int64_t>(&value);
    const double cap = integer != nullptr ? static_cast<double>(*integer) : std::get<double>(value);
    const std::string what = fmt::format("{} of {} is {:.0f} bytes", name, strategy.id, cap);
    if (to_string(typed).ends_with("MB")) {
      notes.push_back(fmt::format("{0}, but PyTorch counts MiB: its bucket_cap_mb={1} is {1}MiB",
                                  what, cap / 1e6));
    }
    std::vector<double> sizes;
    for (const ProfileTensor& tensor : tensors) sizes.push_back(static_cast<double>(tensor.bytes));
    const double typical = sizes.empty() ? 0 : median(sizes);
    if (cap >= typical || to_string(typed).ends_with("MiB")) continue;
    notes.push_back(fmt::format(
        "{}, below the median tensor ({}), so most buckets hold one tensor: write a unit if "
        "you meant one, as in 25MiB",
        what, human_bytes(static_cast<Bytes>(typical))));
  }
  return notes;
}

std::vector<std::string> accelerator_notes(const std::string& accelerator) {
  constexpr double kSlowest = 1e8;  // No training hardware is slower.
  if (accelerator.empty()) return {};
  const Accelerator loaded = load_accelerator(accelerator, accelerators_directory());
  std::vector<std::string> notes = gpu_name_notes(accelerator, false);
  if (loaded.peak_flops < kSlowest) {
    notes.push_back(
        fmt::format("{0}: peak_flops is {1} FLOP/s; write a unit if you meant one, as in {1}TFLOPS",
                    accelerator, loaded.peak_flops));
  }
  if (loaded.memory_bytes_per_s < kSlowest) {
    notes.push_back(
        fmt::format("{0}: memory_bytes_per_s is {1} bytes a second; write a unit if you meant one, "
                    "as in {1}GBps",
                    accelerator, loaded.memory_bytes_per_s));
  }
  return notes;
}

std::vector<std::string> gpu_name_notes(const std::string& name, bool can_correct) {
  const GpuMatch match = match_gpu(name, accelerators_directory());
  if (match.id == name || !(match.pcie || match.variant)) return {};
  const char* remedy = match.pcie ? ": correct that with --compute-ms"
                                  : ": correct that with --compute-ms and --gpu-memory";
  return {fmt::format("'{}' is simulated with the layer times of {}, which {}{}", excerpt(name),
                      match.id,
                      match.pcie ? "is the faster SXM model" : "may differ in speed and memory",
                      can_correct ? remedy : "")};
}

}  // namespace mergewise
