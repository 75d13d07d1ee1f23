// SPDX-License-Identifier: Apache-2.0
#include "bench/core/compressor_spec.hpp"

#include "bench/core/compressor_table.hpp"
#include "bench/core/error.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

constexpr std::int64_t kElementsPerRandomCall = 8;

}  // namespace

const std::vector<std::string>& compressor_ids() {
  static const std::vector<std::string> kIds = [] {
    std::vector<std::string> ids;
    for (const CompressorRow& row : compressor_table()) ids.emplace_back(row.id);
    return ids;
  }();
  return kIds;
}

const std::vector<OptionSpec>& compressor_options(const std::string& id) {
  return compressor_row(id).options;
}

const std::vector<std::string>& compressor_memories(const std::string& id) {
  static const std::vector<std::string> kNone{"none"};
  for (const OptionSpec& option : compressor_options(id)) {
    if (option.name == "memory") return option.choices;
  }
  return kNone;
}

Options stored_options(const std::string& id, const Options& given) {
  Options options = resolve(compressor_options(id), given);
  if (options.is_word("entries", "plain")) options.erase("entries");
  return options;
}

CompressorSpec compressor_spec(const std::string& id, const Options& given,
                               std::uint64_t run_seed) {
  Options options;
  try {
    options = resolve(compressor_options(id), given);
  } catch (const InputError& error) {
    if (!std::ranges::contains(compressor_ids(), id)) {
      throw;
    }
    throw InputError(fmt::format("compressor '{}': {}", id, error.what()));
  }
  CompressorSpec spec;
  spec.id = id;
  spec.seed = run_seed;
  spec.bits = compressor_row(id).bits;
  if (options.contains("memory")) spec.memory = options.word("memory");
  if (options.contains("density")) spec.density = options.number("density");
  spec.group_scale = options.is_word("scale", "group");
  if (options.contains("bucket")) spec.bucket = options.integer("bucket");
  spec.sends_indices = options.is_word("indices", "sent");
  if (options.contains("messages")) spec.messages = static_cast<int>(options.integer("messages"));
  spec.compact_entries = options.is_word("entries", "compact");
  spec.dense_vectors = options.is_word("vectors", "dense");
  if (options.contains("topology")) spec.topology = options.word("topology");
  if (options.contains("momentum")) spec.momentum = options.number("momentum");
  if (options.contains("clip")) spec.clip = options.number("clip");
  if (options.contains("warm_up")) spec.warm_up = options.integer("warm_up");
  if (options.contains("seed") && !options.is_word("seed", "run")) {
    spec.seed = static_cast<std::uint64_t>(options.integer("seed"));
  }
  if (spec.bucket % kElementsPerRandomCall != 0) {
    throw InputError(
        fmt::format("compressor 'qsgd': option 'bucket' is '{}', expected a multiple of {}",
                    spec.bucket, kElementsPerRandomCall));
  }
  if (spec.id == "randk" && spec.messages == 2 && !spec.sends_indices) {
    throw InputError(
        "compressor 'randk': option 'messages' is '2', expected 1 where no indices are sent; say "
        "indices: sent too");
  }
  if (spec.compact_entries && spec.messages == 2) {
    throw InputError(
        "compressor 'topk': option 'messages' is '2', expected 1 with entries: compact, whose "
        "positions and values share a word; leave one of the two options out");
  }
  return spec;
}

}  // namespace mergewise
