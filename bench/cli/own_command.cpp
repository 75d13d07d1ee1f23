// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/own_command.hpp"

#include "bench/core/text.hpp"
#include "bench/distributed/launch/launcher.hpp"

#include <fmt/format.h>

namespace mergewise {

std::string own_command_with(const std::string& flag, const std::string& value) {
  const std::vector<std::string> words = own_command_line();
  std::string command = "mergewise";
  for (std::size_t i = 1; i < words.size(); ++i) {
    if (words[i] == flag) {
      ++i;
    } else if (!words[i].starts_with(flag + "=") && words[i] != "--resume") {
      command += " " + shell_word(words[i]);
    }
  }
  return fmt::format("{} {} {}", command, flag, shell_word(value));
}

}  // namespace mergewise
