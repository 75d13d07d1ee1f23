// SPDX-License-Identifier: Apache-2.0
#include "bench/result/result.hpp"

#include <nlohmann/json.hpp>

namespace mergewise {

DeviceKind device_of(const Result& result) {
  const bool has_gpu = result.environment->is_object() &&
                       result.environment->value("gpu", nlohmann::json()).is_object();
  return has_gpu ? DeviceKind::kCuda : DeviceKind::kCpu;
}

bool has_real_compute(const Result& result) {
  return !result.simulated && result.config->is_object() &&
         result.config->value("/compute/mode"_json_pointer, nlohmann::json()) == "gemm";
}

std::optional<ModelTotals> model_totals(const Result& result, const CaseRecord& record) {
  const auto found = result.profiles.find(record.set.profile);
  if (found == result.profiles.end()) return std::nullopt;
  const Profile& profile = found->second;
  ModelTotals totals{.tensors = profile.tensors.size(), .forward_ns = profile.forward_ns};
  for (const ProfileTensor& tensor : profile.tensors) {
    totals.bytes += tensor.bytes;
    totals.backward_ns += tensor.backward_ns;
  }
  return totals;
}

}  // namespace mergewise
