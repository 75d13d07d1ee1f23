// SPDX-License-Identifier: Apache-2.0
// Lists the compressors, parses `--compressor`, and builds the labels that identify compressors in
// results.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/core/compressor_spec.hpp"
#include "bench/core/dtype.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace mergewise {

struct CompressorEntry {
  std::string id;
  std::string summary;              ///< what is sent, and by which collective
  std::vector<OptionSpec> options;  ///< the options that it accepts
};

/// Returns all compressors, in the order of compressor_ids().
[[nodiscard]] const std::vector<CompressorEntry>& compressors();

/// Returns whether any of the compressors is not "none".
[[nodiscard]] bool compresses(const std::vector<ChoiceConfig>& compressors);

/// Returns whether any of the compressors is int8 or int4.
[[nodiscard]] bool any_in_two_rounds(const std::vector<ChoiceConfig>& compressors);

/// Returns the label that identifies a compressor in results. It is the id followed by the
/// non-default options, as in "topk" or "topk density=0.01".
[[nodiscard]] std::string label_of(const ChoiceConfig& compressor);

/// Throws InputError if the compressor's options are invalid or contradict each other.
void check_compressor(const ChoiceConfig& compressor);

/// Parses and validates `ID[,OPTION=VALUE...]`, the syntax of `--compressor` in all commands.
[[nodiscard]] ChoiceConfig parse_compressor(const std::string& text);
/// Parses each text, and expands "all" to every compressor except "none". A compressor that a
/// config has `listed` keeps all those entries, and the text overrides single options. Throws
/// InputError for a duplicate, even if its options are spelled differently.
[[nodiscard]] std::vector<ChoiceConfig> parse_compressors(
    const std::vector<std::string>& texts, const std::vector<ChoiceConfig>& listed = {});
/// Returns whether one of the texts is "all".
[[nodiscard]] bool names_all(const std::vector<std::string>& texts);

/// Filters the compressors for a gradient dtype. The compressors fp16 and bf16 save nothing on
/// 16-bit gradients. They are then dropped if the user asked for `all`, and otherwise cause an
/// InputError whose message starts with `where`.
[[nodiscard]] std::vector<ChoiceConfig> compressors_for(DType grad_dtype,
                                                        std::vector<ChoiceConfig> compressors,
                                                        bool all, const std::string& where);

}  // namespace mergewise
