// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/advice_files.hpp"

#include "bench/config/node.hpp"
#include "bench/core/add_if_new.hpp"
#include "bench/plan/deferral.hpp"
#include "bench/result/result.hpp"
#include "bench/settings/setting.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <set>

namespace mergewise {
namespace {

using nlohmann::json;

std::string json_text(const json& value, int indent) {
  return value.dump(indent, ' ', false, json::error_handler_t::replace);
}

// Returns the advised candidate and the lossless changes in the table, unless the job is nobody's
// training.
std::vector<const json*> offered_in(const json& setting) {
  std::vector<const json*> offered;
  if (setting.contains("artificial")) return offered;
  const auto add = [&](const json& index) {
    if (index.is_null()) return;
    const json* candidate = &setting.at("candidates").at(index.get<std::size_t>());
    add_if_new(offered, candidate);
  };
  add(setting.at("advised"));
  add(setting.at("lossless"));
  for (const json& row : setting.at("rows")) {
    const json& index = row.at("candidate");
    if (index.is_null() || index == setting.at("baseline")) continue;
    if (setting.at("candidates").at(index.get<std::size_t>()).at("lossy") == false) add(index);
  }
  return offered;
}

// Only the name counts, so a damaged result cannot point into another directory.
std::filesystem::path plan_path(const json& candidate, const std::filesystem::path& result_file) {
  return result_file.parent_path() /
         std::filesystem::path(candidate.at("plan_file").get<std::string>()).filename();
}

}  // namespace

std::string write_advice_files(const json& advice, const ResultDirectory& directory,
                               std::string_view plan_remark) {
  if (advice.is_null()) return "";
  json lists = json::array();
  std::set<std::filesystem::path> plans;
  for (const json& setting : advice.at("settings")) {
    for (const json* candidate : offered_in(setting)) {
      if (candidate->contains("plan_file")) {
        const auto [file, is_new] = plans.insert(plan_path(*candidate, directory.file("result")));
        if (is_new) {
          keep_foreign_file(*file);
          write_file(*file, json_text(candidate->at("plan"), 2) + "\n");
        }
      }
      if (candidate->at("bucket_cap_mb_list").size() <= kMaxPastedCaps) continue;
      lists.push_back({{"setting", setting.at("title")},
                       {"compressor", candidate->at("compressor")},
                       {"bucket_cap_mb_list", candidate->at("bucket_cap_mb_list")}});
    }
  }
  std::string lines;
  if (!plans.empty()) {
    lines = fmt::format("Plan:   {}{}{}\n", plans.begin()->string(),
                        plans.size() > 1 ? fmt::format(" and {} more", plans.size() - 1) : "",
                        plan_remark);
  }
  if (lists.empty()) return lines;
  const std::filesystem::path file = directory.file(kCapsFile);
  const std::string text = json_text(lists, 1) + "\n";
  // A training job may use the older list.
  if (std::filesystem::is_regular_file(file) && read_file(file, kDataLimits) != text)
    back_up_with_timestamp({file});
  write_file(file, text);
  return lines + fmt::format("Caps:   {}\n", file.string());
}

json with_plan_paths(json advice, const std::filesystem::path& result_file) {
  if (advice.is_null()) return advice;
  for (json& setting : advice.at("settings")) {
    for (const json* candidate : offered_in(setting)) {
      if (!candidate->contains("plan_file")) continue;
      const std::filesystem::path file = plan_path(*candidate, result_file);
      const std::string name = json_text(candidate->at("plan_file"), -1);
      const auto locate = [&](json& text) {
        auto& words = text.get_ref<std::string&>();
        if (const std::size_t at = words.find(name); at != std::string::npos)
          words.replace(at, name.size(), json_text(file.string(), -1));
      };
      locate(setting.at("code"));
      for (json& note : setting.at("notes")) locate(note);
      if (std::error_code ignored; std::filesystem::exists(file, ignored)) continue;
      setting.at("notes").push_back(fmt::format(
          "That file is missing: `mergewise plan` writes it from this result, with `--strategy {}` "
          "and `-o`.",
          kDeferredGatherStrategy));
    }
  }
  return advice;
}

}  // namespace mergewise
