// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/run/older_launches.hpp"

#include "bench/result/report_page.hpp"
#include "bench/result/result_directory.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <fstream>
#include <functional>
#include <vector>

namespace mergewise {
namespace {

// A file that is missing or damaged gives a value without members.
nlohmann::json json_in_file(const std::filesystem::path& file) {
  return nlohmann::json::parse(std::ifstream(file), nullptr, false);
}

// Returns the timestamped name of the run that was listed as `result`, or `result` if it is gone.
std::filesystem::path lasting_name_of(const std::filesystem::path& result,
                                      const nlohmann::json& run_id) {
  const auto is_that_run = [&](const std::filesystem::path& file) {
    const nlohmann::json document = json_in_file(file);
    return document.contains("run_id") && document["run_id"] == run_id;
  };
  if (is_that_run(result)) {
    return back_up_with_timestamp(
               {result, report_file(result), result.parent_path() / "trace.json"})
        .at(0);
  }
  std::vector<std::filesystem::path> backups;
  std::error_code missing;
  for (const auto& entry : std::filesystem::directory_iterator(result.parent_path(), missing)) {
    if (entry.path().filename().string().starts_with("result-")) backups.push_back(entry.path());
  }
  // A resumed run keeps its id, and its last file is the whole one.
  std::ranges::sort(backups, std::greater<>(), [](const auto& file) { return file.stem(); });
  const auto found = std::ranges::find_if(backups, is_that_run);
  return found == backups.end() ? result : *found;
}

void point_to_own_launches(const std::filesystem::path& file, nlohmann::json pooled) {
  if (!pooled.contains("results") || !pooled.contains("run_ids")) return;
  nlohmann::json& names = pooled["results"];
  const nlohmann::json& run_ids = pooled["run_ids"];
  if (!names.is_array() || !run_ids.is_array() || names.size() != run_ids.size()) return;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (!names[i].is_string()) continue;
    std::filesystem::path name = names[i].get<std::string>();
    name.replace_filename(lasting_name_of(file.parent_path() / name, run_ids[i]).filename());
    names[i] = name.generic_string();
  }
  write_file(file, pooled.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + "\n");
}

}  // namespace

std::filesystem::path replace_launches_file(const std::filesystem::path& file,
                                            const std::string& text) {
  const bool has_older = std::filesystem::is_regular_file(file);
  const nlohmann::json older = has_older ? json_in_file(file) : nlohmann::json();
  const bool is_unchanged = !older.is_discarded() && older == nlohmann::json::parse(text);
  std::vector<std::filesystem::path> backups;
  if (!is_unchanged) backups = back_up_with_timestamp({file, report_file(file)});
  const bool keeps_older = has_older && !is_unchanged;
  if (keeps_older) point_to_own_launches(backups.at(0), older);
  write_file(file, text);
  if (!keeps_older) return {};
  std::error_code ignored;
  std::filesystem::remove(report_file(file), ignored);  // It shows the older launches.
  return backups.at(0);
}

}  // namespace mergewise
