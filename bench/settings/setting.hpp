// SPDX-License-Identifier: Apache-2.0
// Defines the settings that the advice chooses from. A setting's label, its complexity, its loss
// and its code all follow from it and from the user's training.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/core/dtype.hpp"
#include "bench/core/units.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/settings/framework.hpp"

#include <compare>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace mergewise {

/// A longer list of caps is not printed. `mergewise.tune()` is advised instead.
inline constexpr std::size_t kMaxPastedCaps = 12;
/// A ring rounds after each addition, so the error of a sum in bf16 grows with its ranks.
inline constexpr int kMaxBf16Ranks = 64;

struct DdpSetting {
  std::vector<Bytes> caps{};  ///< empty for the default; the last one repeats
  bool find_unused = false;
  std::string compressor = "none";  ///< as a case has it: the id, and then its options
  bool checkpointing = false;
  /// A rule that makes the buckets in place of the caps. Only the user's present setting has one,
  /// unless the training keeps its rule or the setting defers_updates().
  std::optional<ChoiceConfig> rule{};
};

struct FsdpSetting {
  Sharding sharding;
  DType grad_dtype = DType::kFloat32;  ///< A reduction in fewer bits than these is lossy.
};

using Setting = std::variant<DdpSetting, FsdpSetting>;

/// What is known about the training that gets the advice.
struct Training {
  std::optional<Framework> named_framework{};
  DdpSetting current{};  ///< its buckets under DDP; the compressor is not used
  int ranks = 1;
  int micro_batches = 1;
  bool has_loss_scale = false;  ///< true only if it is known to compute in fp16
  bool uses_nccl = true;
  bool overlaps = true;     ///< If it is false, even DDP's default buckets are a change.
  bool shards = false;      ///< It uses FSDP today.
  bool is_running = false;  ///< Its step was measured, so its setting works whatever we estimate.
  /// Nobody has said that it uses FSDP. That only follows from our estimate of DDP's memory.
  bool assumes_sharding = false;
  bool has_unused_parameters = false;  ///< DDP fails on its model without find_unused_parameters.
  /// Megatron, DeepSpeed or Horovod makes its buckets, so every setting has that rule.
  bool keeps_rule = false;
  /// A simulation has no measured time of its compute, so a small gain may be its own error.
  bool has_unsure_compute = false;

  [[nodiscard]] Framework framework() const {
    return named_framework.value_or(Framework::kPytorch);
  }
  [[nodiscard]] const FrameworkRules& rules() const { return rules_of(framework()); }
  /// Returns the compressor that "16 bits" stands for. It may still have a Hazard.
  [[nodiscard]] const char* half_compressor() const { return has_loss_scale ? "fp16" : "bf16"; }
};

/// What a setting does to the gradients, from the safest to the least safe.
enum class Loss { kNone, kHalf, kInt8, kInt4, kOther };

/// Why a setting is never advised.
enum class Hazard { kNone, kUnscaledFp16, kWideBf16Sum, kInt4, kStrongCompressor };

/// Among equally fast settings, the least complex one wins.
struct Complexity {
  bool shards = false;
  int lossy_switches = 0;
  int changes = 0;  ///< 0 for the user's own buckets, and for the framework's default of FSDP
  friend auto operator<=>(const Complexity&, const Complexity&) = default;
};

/// Returns the compressor with its options, or the type of FSDP's lossy reduction, or "none".
[[nodiscard]] std::string_view compression_of(const Setting& setting);
/// Returns the same without options. Both results live as long as `setting`.
[[nodiscard]] std::string_view compression_id(const Setting& setting);

/// Returns whether it is the call `mergewise.defer_updates`.
[[nodiscard]] bool defers_updates(const Setting& setting);

[[nodiscard]] Loss loss_of(const Setting& setting);
[[nodiscard]] Hazard hazard_of(const Setting& setting, const Training& training);
[[nodiscard]] Complexity complexity_of(const Setting& setting, const Training& training);

/// Returns whether the training's framework has arguments for the setting.
[[nodiscard]] bool can_set(const Setting& setting, const Training& training);
/// Returns whether the setting has the buckets or switches that nobody needs to ask for.
[[nodiscard]] bool is_default(const Setting& setting, const Training& training);
[[nodiscard]] bool changes_buckets(const DdpSetting& setting, const Training& training);
/// Returns whether PyTorch's own hook compresses, and not `compress_gradients`.
[[nodiscard]] bool uses_pytorch_hook(const DdpSetting& setting, const Training& training);

/// Returns what the framework does on all ranks if it is only told to shard.
[[nodiscard]] Sharding default_sharding(DType param_dtype, DType grad_dtype,
                                        const Training& training);

/// A switch of FSDP in a few words, such as "reduce once", and a sentence on what it does.
struct SwitchName {
  std::string name;
  std::string meaning;
  bool lossy = false;
};
[[nodiscard]] std::vector<SwitchName> switches_of(const FsdpSetting& setting,
                                                  const Training& training);
/// Returns the names, separated by commas.
[[nodiscard]] std::string switches_text(const std::vector<SwitchName>& switches);

/// Returns DDP's argument for at least one cap, such as "bucket_cap_mb=5".
[[nodiscard]] std::string caps_argument(const std::vector<Bytes>& caps);
/// Returns a name such as "bf16 hook with a list of 4 caps".
[[nodiscard]] std::string setting_name(const Setting& setting, const Training& training);
/// Returns that name as the start of a sentence.
[[nodiscard]] std::string setting_subject(const Setting& setting, const Training& training);

}  // namespace mergewise
