// SPDX-License-Identifier: Apache-2.0
// Describes what decides a training job's memory besides its model and its batch.
#pragma once

#include "bench/config/node.hpp"
#include "bench/core/dtype.hpp"

#include <nlohmann/json_fwd.hpp>

#include <map>
#include <optional>
#include <string>

namespace mergewise {

/// How a language model's loss holds its logits. kFp32 is what Transformers does.
enum class LossKind { kFp32, kBf16, kChunked };
/// kFlash saves neither a mask nor keys and values that are repeated for all heads.
enum class AttentionKind { kMasked, kFlash };

/// These four return the values by the names that flags and files use.
[[nodiscard]] const std::map<std::string, LossKind>& loss_kinds();
[[nodiscard]] const std::map<std::string, AttentionKind>& attention_kinds();
[[nodiscard]] const std::map<std::string, DType>& weight_dtypes();
[[nodiscard]] const std::map<std::string, int>& frozen_bit_widths();

/// The key `memory` of a simulation. An empty member means that the user did not say.
struct MemoryConfig {
  std::optional<LossKind> loss{};
  std::optional<AttentionKind> attention{};
  std::optional<DType> weight_dtype{};  ///< also the type of Adam's moments
  std::optional<Bytes> gpu_bytes{};     ///< replaces the size of every GPU's memory
  std::optional<int> frozen_bits{};     ///< of the frozen weights of linear layers, as in QLoRA
  friend bool operator==(const MemoryConfig&, const MemoryConfig&) = default;

  [[nodiscard]] DType sharded_weights() const { return weight_dtype.value_or(DType::kFloat32); }
  /// DDP's gradients have the type of the weights. Those in fp16 come with fp32 master weights.
  [[nodiscard]] DType ddp_weights(DType gradients) const {
    return weight_dtype.value_or(gradients == DType::kBfloat16 ? gradients : DType::kFloat32);
  }
};

/// Throws InputError with the location of an unknown key or an invalid value.
[[nodiscard]] MemoryConfig read_memory_config(const Node& node);
[[nodiscard]] nlohmann::json to_json(const MemoryConfig& memory);

/// Parses the value of `--gpu-memory`. A number without a unit counts GiB. Throws InputError.
[[nodiscard]] Bytes parse_gpu_memory(const std::string& text);

}  // namespace mergewise
