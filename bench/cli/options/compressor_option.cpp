// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/options/compressor_option.hpp"

#include <CLI/CLI.hpp>

#include <sstream>

namespace mergewise {

void add_compressor_option(CLI::App& command, std::vector<std::string>& texts,
                           const std::string& description) {
  // A comma separates compressors as well as the options of one, which have an equals sign.
  const auto split = [&texts](const std::vector<std::string>& values) {
    for (const std::string& value : values) {
      std::istringstream words(value + ",");
      std::getline(words, texts.emplace_back(), ',');
      for (std::string word; std::getline(words >> std::ws, word, ',');) {
        const bool is_option = word.empty() || word.contains('=');
        if (is_option) {
          texts.back() += "," + word;
        } else {
          texts.push_back(word);
        }
      }
    }
  };
  command
      .add_option_function<std::vector<std::string>>(
          "--compressor", split,
          description + ": ID[,OPTION=VALUE...], see `mergewise list compressors`")
      ->allow_extra_args(false);
}

}  // namespace mergewise
