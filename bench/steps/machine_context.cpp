// SPDX-License-Identifier: Apache-2.0
#include "bench/steps/machine_context.hpp"

#include "bench/core/text.hpp"
#include "bench/core/version.hpp"
#include "bench/measure/cluster_check/rank_facts.hpp"
#include "bench/result/facts.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

std::string device_context(const RunSettings& settings, const nlohmann::json& environment) {
  const bool is_virtual = !fact(environment, "/gpu/virtual_clock").is_null();
  return fmt::format("{}, {}, {}{}", name_of(settings.config.device),
                     fact_text(environment, settings.on_gpus() ? "/gpu/name" : "/processor/model"),
                     collective_library(settings.config.device),
                     is_virtual ? ", virtual clock" : "");
}

std::string compute_context(const RunSettings& settings) {
  const RunConfig::Compute& compute = settings.config.compute;
  if (settings.real_compute) return fmt::format("real GEMMs in {}", name_of(compute.precision));
  const std::string gpu = std::filesystem::path(compute.accelerator).stem();
  return fmt::format("simulated layers ({}){}", gpu,
                     compute.simulated_compressors ? " and compressors" : "");
}

std::string link_context(const RunSettings& settings, std::size_t hosts) {
  const auto& link = settings.config.link;
  if (settings.config.networks)
    return fmt::format("modeled, by the network in each name, with {} running",
                       counted(settings.config.most_running_ranks(), "rank"));
  if (!link) return hosts == 1 ? "real, within one host" : "real, between hosts";
  return fmt::format("emulated, {} us, {} Gbit/s{}", link->a_us, link->gbps,
                     settings.config.emulates_peers()
                         ? ", for " + counted(settings.config.ranks.front(), "rank")
                         : "");
}

// Each job gets its batch and its rate later, so those are in its row.
std::string min_latency_context(const RunConfig& config) {
  const Nanoseconds latency = config.ratio_rule.min_latency_ns;
  return latency > 0 ? human_time(latency) + " in every job with a ratio" : "";
}

// Lists the variables that steer NCCL, Gloo and the other libraries.
std::string variables_context(const nlohmann::json& facts) {
  std::vector<std::string> variables;
  for (const char* group : {"variables", "interfaces"}) {
    const nlohmann::json members = facts.value(group, nlohmann::json::object());
    for (const auto& [name, value] : members.items())
      variables.push_back(name + "=" + value.get<std::string>());
  }
  return variables.empty() ? "none" : join(variables, " ");
}

}  // namespace

std::map<std::string, std::string> machine_context(Testbed& testbed) {
  const RunSettings& settings = testbed.settings;
  const nlohmann::json environment = environment_of(testbed.backend);
  const nlohmann::json facts = facts_of({{"environment", environment}});
  const std::vector<int> layout = ranks_per_host(testbed.control.chosen_places());
  std::map<std::string, std::string> context{
      {"mergewise_version", MERGEWISE_VERSION},
      {"mergewise_method", std::to_string(kResultMethod)},
      {"mergewise_device", device_context(settings, environment)},
      {"mergewise_compute", compute_context(settings)},
      {"mergewise_blas", fact_text(environment, "/blas")},
      {"mergewise_priority", settings.on_gpus() ? name_of(settings.config.compute.priority) : ""},
      {"mergewise_link", link_context(settings, layout.size())},

      {"mergewise_min_latency", min_latency_context(settings.config)},
      {"mergewise_hosts", fmt::format("{} with {} ranks", counted(std::ssize(layout), "host"),
                                      fmt::join(layout, " + "))},
      {"mergewise_host_names", hosts_text(testbed.control.chosen_hosts())},
      {"mergewise_variables", variables_context(facts)},
      {"mergewise_nccl_network", fact_text(facts, "/nccl_network")},
      {"mergewise_nccl", fact_text(environment, "/gpu/libraries/nccl")}};
  std::erase_if(context, [](const auto& entry) { return entry.second.empty(); });
  for (auto& [key, text] : context) text = excerpt(text, SIZE_MAX);
  return context;
}

}  // namespace mergewise
