// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/terminal/device_line.hpp"

#include "bench/measure/cluster_check/rank_facts.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

std::string gpu_library(const nlohmann::json& environment, bool emulates_nccl) {
  if (emulates_nccl) return "none, a kernel emulates NCCL";
  const std::string version = fact_text(environment, "/gpu/libraries/nccl");
  return version.empty() ? "NCCL" : "NCCL " + version;
}

}  // namespace

std::string device_line(const nlohmann::json& environment, bool emulates_nccl) {
  const bool gpu = environment.contains("gpu");
  const std::string model = fact_text(environment, gpu ? "/gpu/name" : "/processor/model");
  const bool is_virtual = !fact(environment, "/gpu/virtual_clock").is_null();
  return fmt::format("Device: {}{}; collective library: {}{}\n", gpu ? "cuda" : "cpu",
                     model.empty() ? "" : " (" + model + " on rank 0)",
                     gpu ? gpu_library(environment, emulates_nccl) : "Gloo",
                     is_virtual ? "; the times are virtual, and nothing is verified" : "");
}

}  // namespace mergewise
