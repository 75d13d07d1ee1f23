// SPDX-License-Identifier: Apache-2.0
#include "bench/config/memory_config.hpp"

#include "bench/config/choices.hpp"
#include "bench/core/quantity.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

constexpr double kLeastGpuBytes = 1e6;
constexpr double kMostGpuBytes = 1e18;

template <typename Value>
std::optional<Value> read_named(const Node& map, const char* key,
                                const std::map<std::string, Value>& values) {
  const auto node = map.find(key);
  if (!node) return std::nullopt;
  std::vector<std::string> names;
  for (const auto& [name, value] : values) names.push_back(name);
  return values.at(one_of(*node, key, names));
}

}  // namespace

const std::map<std::string, LossKind>& loss_kinds() {
  static const std::map<std::string, LossKind> kKinds{
      {"fp32", LossKind::kFp32}, {"bf16", LossKind::kBf16}, {"chunked", LossKind::kChunked}};
  return kKinds;
}

const std::map<std::string, AttentionKind>& attention_kinds() {
  static const std::map<std::string, AttentionKind> kKinds{{"masked", AttentionKind::kMasked},
                                                           {"flash", AttentionKind::kFlash}};
  return kKinds;
}

const std::map<std::string, DType>& weight_dtypes() {
  static const std::map<std::string, DType> kTypes{{"fp32", DType::kFloat32},
                                                   {"bf16", DType::kBfloat16}};
  return kTypes;
}

const std::map<std::string, int>& frozen_bit_widths() {
  static const std::map<std::string, int> kWidths{{"4", 4}, {"8", 8}, {"16", 16}};
  return kWidths;
}

MemoryConfig read_memory_config(const Node& node) {
  node.allow_keys({"loss", "attention", "weight_dtype", "gpu_bytes", "frozen_bits"});
  MemoryConfig memory{read_named(node, "loss", loss_kinds()),
                      read_named(node, "attention", attention_kinds()),
                      read_named(node, "weight_dtype", weight_dtypes())};
  if (const auto size = node.find("gpu_bytes"))
    memory.gpu_bytes = static_cast<Bytes>(size->as_number(kLeastGpuBytes, kMostGpuBytes));
  memory.frozen_bits = read_named(node, "frozen_bits", frozen_bit_widths());
  return memory;
}

nlohmann::json to_json(const MemoryConfig& memory) {
  nlohmann::json object = nlohmann::json::object();
  const auto add = [&](const char* key, const auto& given, const auto& values) {
    for (const auto& [name, value] : values) {
      if (given == value) object[key] = name;
    }
  };
  add("loss", memory.loss, loss_kinds());
  add("attention", memory.attention, attention_kinds());
  add("weight_dtype", memory.weight_dtype, weight_dtypes());
  if (memory.gpu_bytes) object["gpu_bytes"] = *memory.gpu_bytes;
  if (memory.frozen_bits) object["frozen_bits"] = *memory.frozen_bits;
  return object;
}

Bytes parse_gpu_memory(const std::string& text) {
  // Larger numbers without a unit are more likely the MiB that nvidia-smi prints.
  constexpr double kMostGib = 2048;
  double bytes = parse_quantity(text, KeyUnit::kBytes).value_or(0);
  if (!may_have_unit(text) && bytes <= kMostGib) bytes *= 0x1p30;
  if (bytes >= kLeastGpuBytes && bytes <= kMostGpuBytes) return static_cast<Bytes>(bytes);
  throw InputError(fmt::format("--gpu-memory is '{}', expected a size such as 40GiB or 40960MiB",
                               excerpt(text)));
}

}  // namespace mergewise
