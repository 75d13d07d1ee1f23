// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/simulated_compressor.hpp"

#include "bench/cost/kernel_costs.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/data_directory.hpp"

#include <algorithm>

namespace mergewise {

std::optional<CompressorCost> simulated_compressor_cost(const RunConfig& config,
                                                        const LoadedWorkload& loaded, int ranks,
                                                        const ChoiceConfig& compressor,
                                                        const StoredSet* stored) {
  if (!config.compute.simulated_compressors || compressor.id == "none") return std::nullopt;
  if (const std::string& text = config.compute.compressor_costs; !text.empty()) {
    const auto own = compressor_costs_from(parse_text(text, "compressor_costs", kConfigLimits));
    if (own.contains(compressor.id)) return own.at(compressor.id);
  }
  const auto& given = (stored != nullptr ? stored->profile : loaded.profile).compressors;
  // The `rounds` of int8 include a network, so they do not tell what the kernels take.
  if (const auto found = given.find(compressor.id); found != given.end() && !found->second.rounds)
    return found->second;
  const Accelerator gpu = load_accelerator(config.compute.accelerator, accelerators_directory());
  return modeled_cost(
      compressor_spec(compressor.id, compressor.options), loaded.workload.grad_dtype, ranks,
      {.name = gpu.name,
       .bytes_per_s = gpu.memory_bytes_per_s * gpu.bandwidth_fraction,
       .compression_bytes_per_s = gpu.memory_bytes_per_s * gpu.compression_bandwidth_fraction});
}

}  // namespace mergewise
