// SPDX-License-Identifier: Apache-2.0
// Defines the options of `megatron` and `fsdp` that name the type in which something is sent.
#pragma once

#include "bench/config/grad_dtype.hpp"
#include "bench/core/options.hpp"

#include <string>

namespace mergewise::detail {

inline constexpr const char* kParamDtype = "param_dtype";
inline constexpr const char* kReduceDtype = "reduce_dtype";

[[nodiscard]] inline OptionSpec dtype_option(const char* name, const char* summary) {
  return {.name = name,
          .kind = OptionKind::kWord,
          .summary = summary,
          .default_value = std::string("auto"),
          .choices = {"auto", "fp32", "bf16", "fp16"}};
}

[[nodiscard]] inline bool names_16_bits(const Options& options, const char* name) {
  return options.is_word(name, "bf16") || options.is_word(name, "fp16");
}

[[nodiscard]] inline DType chosen_dtype(const Options& complete, const char* name,
                                        DType automatic) {
  return complete.is_word(name, "auto") ? automatic : grad_dtypes().at(complete.word(name));
}

}  // namespace mergewise::detail
