// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/plan_file.hpp"

#include "bench/config/file_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace mergewise {
namespace {

// Checks that the names match the tensors from `begin` on, and returns the index after the last.
std::size_t end_of_names(const Node& names, std::size_t begin,
                         const std::vector<ProfileTensor>& tensors) {
  for (const Node& name : names.as_list()) {
    if (begin == tensors.size() || name.text() != tensors[begin].name) {
      name.fail(fmt::format(
          "tensor '{}' stands here, expected {}: a plan has the workload's tensors in their ready "
          "order, which `mergewise describe --format yaml` shows",
          excerpt(name.text()),
          begin == tensors.size() ? "no more" : "'" + excerpt(tensors[begin].name) + "'"));
    }
    ++begin;
  }
  return begin;
}

}  // namespace

std::vector<std::size_t> bucket_ends_in(const Node& root,
                                        const std::vector<ProfileTensor>& tensors) {
  reject_other_kind(root, "plan");
  if (root.find("sends") || root.find("chunking")) {
    root.fail(
        "this plan does more than send buckets when they are ready: name its strategy instead of "
        "the file");
  }
  if (const auto names = root.find("tensors")) end_of_names(*names, 0, tensors);
  const Node buckets = root.at("groups");
  std::vector<std::size_t> ends;
  std::size_t covered = 0;
  for (const Node& bucket : buckets.as_list()) {
    const auto end = bucket.is_list() ? end_of_names(bucket, covered, tensors)
                                      : static_cast<std::size_t>(bucket.as_integer(0));
    if (end <= covered || end > tensors.size()) {
      bucket.fail(
          fmt::format("this bucket ends after {} tensors, expected more than the {} before it and "
                      "at most the workload's {}",
                      end, covered, tensors.size()));
    }
    covered = end;
    ends.push_back(end);
  }
  if (covered == tensors.size()) return ends;
  buckets.fail(fmt::format("the buckets cover {} tensors, expected all {} of the workload", covered,
                           tensors.size()));
}

Options options_of_plan_file(const ChoiceConfig& choice, const std::vector<ChoiceConfig>& all,
                             const std::vector<ProfileTensor>& tensors) {
  const std::filesystem::path file = plan_file_of(choice);
  if (file.empty() || choice.options.values().size() > 1)
    throw InputError("strategy 'plan' takes a file and no other option: write --option file=FILE");
  const auto namesakes = std::count_if(all.begin(), all.end(), [&](const ChoiceConfig& other) {
    return plan_file_of(other).filename() == file.filename();
  });
  return given_plan_options(
      (namesakes > 1 ? std::filesystem::proximate(file) : file.filename()).string(),
      bucket_ends_in(parse_file(file, kDataLimits), tensors));
}

Options given_plan_options(const std::string& source, const std::vector<std::size_t>& ends) {
  return Options({{"file", source}, {"groups", fmt::format("{}", fmt::join(ends, " "))}});
}

std::filesystem::path plan_file_of(const ChoiceConfig& choice) {
  return choice.options.contains("file") ? to_string(choice.options.values().at("file")) : "";
}

}  // namespace mergewise
