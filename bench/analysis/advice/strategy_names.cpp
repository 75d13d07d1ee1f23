// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/advice/strategy_names.hpp"

#include "bench/core/text.hpp"

#include <algorithm>

namespace mergewise {
namespace {

struct PublishedName {
  std::string_view id;
  const char* name;
};

constexpr PublishedName kPublishedNames[] = {
    {"mg_wfbp", "MG-WFBP"}, {"omgs", "OMGS-SGD"}, {"mergecomp", "MergeComp"}, {"wfbp", "WFBP"}};

const PublishedName* find_published_name(const std::string& id) {
  return std::ranges::find(kPublishedNames, id, &PublishedName::id);
}

}  // namespace

std::string strategy_name(const std::string& id) {
  const PublishedName* found = find_published_name(id);
  return found == std::end(kPublishedNames) ? "`" + id + "`" : found->name;
}

std::string strategy_names(std::vector<std::string> ids) {
  std::ranges::stable_sort(ids, {}, find_published_name);
  ids.resize(std::min<std::size_t>(ids.size(), 3));
  for (std::string& id : ids) id = strategy_name(id);
  return join_with_and(ids);
}

}  // namespace mergewise
