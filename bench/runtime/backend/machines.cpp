// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/machines.hpp"

#include "bench/runtime/backend/link_speed.hpp"
#include "bench/runtime/replay/exchange.hpp"

#include <nlohmann/json.hpp>

#include <set>

namespace mergewise {

nlohmann::json gather_machines(ControlPlane& control, const nlohmann::json& environment) {
  using nlohmann::json;
  const auto at = [&](const char* path) {
    const json::json_pointer pointer(path);
    return environment.contains(pointer) ? environment[pointer] : json();
  };
  const auto gbps = link_gbps(interface_of(control.local_address()));
  const json mine{{"processor", at("/processor/model")},
                  {"cores", at("/processor/cores")},
                  {"gpu", at("/gpu/name")},
                  {"memory_bytes", at("/memory/total_bytes")},
                  {"link_gbps", gbps ? json(*gbps) : json()}};
  const auto all = control.gather(mine.dump(-1, ' ', false, json::error_handler_t::replace));
  json kinds = json::array();
  for (const std::string& kind : std::set(all.begin(), all.end()))
    kinds.push_back(json::parse(kind));
  return kinds;
}

GpuCompute gather_compute(ControlPlane& control, const Compute* compute,
                          const std::string& precision) {
  const ConvolutionCounts own = compute != nullptr ? compute->convolutions() : ConvolutionCounts{};
  const auto choose_worst = [](const std::vector<std::string>& all) {
    auto worst = nlohmann::json::parse(all.front()).get<GpuCompute>();
    for (std::size_t rank = 1; rank < all.size(); ++rank) {
      const auto theirs = nlohmann::json::parse(all[rank]).get<GpuCompute>();
      const auto faults = [](const GpuCompute& one) {
        return std::pair(one.gemm_convolutions, !one.capture_error.empty());
      };
      if (faults(theirs) <= faults(worst)) continue;
      worst = theirs;
      for (std::string* const reason : {&worst.gemm_reason, &worst.capture_error}) {
        if (!reason->empty()) *reason += " on rank " + std::to_string(rank);
      }
    }
    return nlohmann::json(worst).dump();
  };
  const char* const launch = own.are_graphs ? "graph" : "direct";
  const nlohmann::json mine = GpuCompute{.precision = precision,
                                         .cudnn_convolutions = own.cudnn,
                                         .gemm_convolutions = own.gemm,
                                         .gemm_reason = own.reason,
                                         .convolution_launch = own.cudnn > 0 ? launch : "",
                                         .capture_error = own.capture_error};
  return nlohmann::json::parse(control.combine(mine.dump(), choose_worst)).get<GpuCompute>();
}

std::vector<GpuClocks> gather_clocks(ControlPlane& control, const std::vector<GpuClocks>& mine) {
  const auto add_up = [&](const std::vector<std::string>& all) {
    std::vector<GpuClocks> sums(mine.size());
    for (const std::string& bytes : all) {
      const auto theirs = from_bytes<GpuClocks>(bytes);
      for (std::size_t i = 0; i < sums.size(); ++i) sums[i].add(theirs.at(i));
    }
    return to_bytes(sums);
  };
  return from_bytes<GpuClocks>(control.combine(to_bytes(mine), add_up));
}

}  // namespace mergewise
