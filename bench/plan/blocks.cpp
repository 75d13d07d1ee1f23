// SPDX-License-Identifier: Apache-2.0
#include "bench/plan/blocks.hpp"

#include <algorithm>
#include <string_view>
#include <unordered_map>

namespace mergewise {
namespace {

bool is_decimal_digit(char letter) { return letter >= '0' && letter <= '9'; }

/// Empty for a tensor outside all blocks.
std::string_view block_of(std::string_view name, bool numbered) {
  for (std::size_t begin = 0; begin < name.size();) {
    const std::size_t end = std::min(name.find('.', begin), name.size());
    const std::string_view part = name.substr(begin, end - begin);
    const bool found = numbered ? std::ranges::all_of(part, is_decimal_digit)
                                : std::ranges::any_of(part, is_decimal_digit);
    if (found && !part.empty()) return name.substr(0, end);
    begin = end + 1;
  }
  return {};
}

bool has_numbered_blocks(const std::vector<ProfileTensor>& tensors) {
  return std::ranges::any_of(
      tensors, [](const ProfileTensor& one) { return !block_of(one.name, true).empty(); });
}

}  // namespace

std::vector<std::size_t> find_block_ends(const std::vector<ProfileTensor>& tensors) {
  const bool numbered = has_numbered_blocks(tensors);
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

std::vector<std::string> find_block_names(const std::vector<ProfileTensor>& tensors,
                                          const std::vector<std::size_t>& ends) {
  const bool numbered = has_numbered_blocks(tensors);
  std::unordered_map<std::string_view, int> runs(ends.size());
  for (const std::size_t end : ends) ++runs[block_of(tensors[end - 1].name, numbered)];
  std::vector<std::string> names;
  for (const std::size_t end : ends) {
    const std::string_view block = block_of(tensors[end - 1].name, numbered);
    names.emplace_back(runs[block] == 1 ? block : std::string_view());
  }
  return names;
}

bool has_segments(const Profile& profile) {
  std::size_t tensors = 0;
  for (const ModelSegment& segment : profile.segments) tensors += segment.tensors;
  return tensors == profile.tensors.size();
}

std::vector<ModelSegment> segments_of(const Profile& profile) {
  if (has_segments(profile)) return profile.segments;
  const std::vector<std::size_t> ends = find_block_ends(profile.tensors);
  std::vector<std::string> names = find_block_names(profile.tensors, ends);
  std::vector<ModelSegment> segments(ends.size());
  for (std::size_t i = 0; i < ends.size(); ++i) {
    segments[i].block = std::move(names[i]);
    segments[i].tensors = ends[i] - (i == 0 ? 0 : ends[i - 1]);
  }
  return segments;
}

}  // namespace mergewise
