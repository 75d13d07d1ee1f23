// SPDX-License-Identifier: Apache-2.0
// Defines `--bucket-cap-mb`, and applies it and `--option` to a config's strategies.
#pragma once

#include "bench/config/run_config.hpp"

#include <string>
#include <vector>

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace mergewise {

CLI::Option* add_bucket_caps_option(CLI::App& command, std::vector<std::string>& caps,
                                    const std::string& help);

/// Parses the values of `--option`. PyTorch's names of bucket sizes stand for `caps` of `ddp`.
[[nodiscard]] Options parse_strategy_options(const std::vector<std::string>& assignments);

/// Returns a note if `bucket_cap_mb` has several values, since they make one plan and no sweep.
[[nodiscard]] std::vector<std::string> notes_on_options(
    const std::vector<std::string>& assignments);

/// Gives each option to every strategy that has it, in place of its own value. A numeric option
/// with a list makes one entry for each value. Throws InputError for an invalid or repeated value,
/// and for an option that none of the strategies has.
void use_options(const std::vector<std::vector<ChoiceConfig>*>& lists,
                 const std::vector<std::string>& assignments);

/// Returns this entry of `ddp` with the default buckets.
[[nodiscard]] ChoiceConfig without_caps(ChoiceConfig ddp);

/// Appends an entry of `ddp` for each cap, and DDP's default if `with_default` is set. They get the
/// other options of the first entry of `ddp`. Throws InputError for an invalid or repeated cap.
void add_bucket_caps(std::vector<ChoiceConfig>& strategies, const std::vector<std::string>& caps,
                     bool with_default = true);

}  // namespace mergewise
