// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/sharding/switches.hpp"

#include <fmt/format.h>

namespace mergewise {

std::vector<Sharding> all_switches(const Sharding& plain, const SwitchesToTry& tried) {
  std::vector<Sharding> all{plain};
  const auto add = [&](auto member, auto value) {
    for (Sharding changed : std::vector(all)) {
      if (changed.*member != plain.*member) continue;
      changed.*member = value;
      all.push_back(changed);
    }
  };
  add(&Sharding::reshard_after_forward, false);
  if (tried.accumulates) {
    add(&Sharding::reshard_after_backward, false);
    if (plain.replicas > 1) add(&Sharding::gradient_sync, GradientSync::kAllReduceLast);
    add(&Sharding::gradient_sync, GradientSync::kLast);
  }
  if (tried.checkpointing) add(&Sharding::checkpointing, true);
  if (tried.half_reduction && size_of(plain.param_dtype) < size_of(plain.reduce_dtype)) {
    add(&Sharding::reduce_dtype, plain.param_dtype);
  }
  return all;
}

std::vector<std::string> lossless_switches(const Sharding& sharding) {
  std::vector<std::string> words;
  if (sharding.replicas > 1)
    words.push_back(fmt::format("HSDP {}x{}", sharding.replicas, sharding.shard_ranks));
  if (!sharding.reshard_after_forward) {
    words.emplace_back(sharding.reshard_after_backward ? "keep after forward" : "gather once");
  } else if (!sharding.reshard_after_backward) {
    words.emplace_back("keep after backward");
  }
  if (sharding.gradient_sync == GradientSync::kAllReduceLast) words.emplace_back("all-reduce once");
  if (sharding.gradient_sync == GradientSync::kLast) words.emplace_back("reduce once");
  if (sharding.checkpointing) words.emplace_back("checkpointing");
  return words;
}

std::vector<std::string> lossy_switches(const Sharding& sharding, DType grad_dtype) {
  std::vector<std::string> words;
  if (size_of(sharding.reduce_dtype) < size_of(grad_dtype)) {
    words.push_back(fmt::format("{} reduction", name_of(sharding.reduce_dtype)));
  }
  if (sharding.compressor != "none") words.push_back(sharding.compressor);
  return words;
}

}  // namespace mergewise
