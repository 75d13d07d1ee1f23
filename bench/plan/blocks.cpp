// SPDX-License-Identifier: Apache-2.0
#include "bench/plan/blocks.hpp"

#include <algorithm>
#include <string_view>

namespace mergewise {
namespace {

bool is_decimal_digit(char letter) { return letter >= '0' && letter <= '9'; }

/// Empty for a tensor outside all blocks.
std::string_view block_of(std::string_view name, bool numbered) {
  for (std::size_t begin = 0; begin < name.size();) {
    const std::size_t end = std::min(name.find('.', begin), name.size());
    const std::string_view part = name.substr(begin, end - begin);
    const bool found = numbered ? std::all_of(part.begin(), part.end(), is_decimal_digit)
                                : std::any_of(part.begin(), part.end(), is_decimal_digit);
    if (found && !part.empty()) return name.substr(0, end);
    begin = end + 1;
  }
  return {};
}

}  // namespace

std::vector<std::size_t> find_block_ends(const std::vector<ProfileTensor>& tensors) {
  const bool numbered = std::any_of(tensors.begin(), tensors.end(), [](const ProfileTensor& one) {
    return !block_of(one.name, true).empty();
  });
  std::vector<std::size_t> ends;
  std::string_view previous;
  for (std::size_t i = 0; i < tensors.size(); ++i) {
    const std::string_view block = block_of(tensors[i].name, numbered);
    if (i > 0 && block != previous) ends.push_back(i);
    previous = block;
  }
  ends.push_back(tensors.size());
  return ends;
}

}  // namespace mergewise
