// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/run/older_launches.hpp"

#include "bench/result/report_page.hpp"
#include "bench/result/result_directory.hpp"

#include <fmt/format.h>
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

bool is_run(const std::filesystem::path& file, const nlohmann::json& run_id) {
  const nlohmann::json document = json_in_file(file);
  return document.contains("run_id") && document["run_id"] == run_id;
}

std::vector<std::filesystem::path> files_of_launch(const std::filesystem::path& result) {
  return {result, report_file(result), result.parent_path() / "trace.json"};
}

// Returns the backup of the run that was listed as `result`, or `result` if there is none.
std::filesystem::path backup_of(const std::filesystem::path& result, const nlohmann::json& run_id) {
  std::vector<std::filesystem::path> backups;
  std::error_code missing;
  for (const auto& entry : std::filesystem::directory_iterator(result.parent_path(), missing)) {
    if (entry.path().filename().string().starts_with("result-")) backups.push_back(entry.path());
  }
  // A resumed run keeps its id, and its last file is the whole one.
  std::ranges::sort(backups, std::greater<>(), [](const auto& file) { return file.stem(); });
  const auto found =
      std::ranges::find_if(backups, [&](const auto& file) { return is_run(file, run_id); });
  return found == backups.end() ? result : *found;
}

// Returns the timestamped name of the run that was listed as `result`, or `result` if it is gone.
std::filesystem::path lasting_name_of(const std::filesystem::path& result,
                                      const nlohmann::json& run_id) {
  if (result.stem() != "result") return result;
  if (!is_run(result, run_id)) return backup_of(result, run_id);
  return back_up_with_timestamp(files_of_launch(result)).at(0);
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

void set_launches_aside(const std::filesystem::path& file,
                        const std::vector<std::filesystem::path>& results) {
  if (std::filesystem::is_regular_file(file)) {
    // Its time names its backup, and tells `report` whether a result.json beside it is newer.
    const auto written = std::filesystem::last_write_time(file);
    point_to_own_launches(file, json_in_file(file));
    std::filesystem::last_write_time(file, written);
  }
  for (const std::filesystem::path& result : results) {
    const std::vector<std::filesystem::path> files = files_of_launch(file.parent_path() / result);
    if (!std::filesystem::is_regular_file(files.front())) continue;
    back_up_with_timestamp(files);
    std::error_code ignored;
    for (const std::filesystem::path& own : files) std::filesystem::remove(own, ignored);
  }
}

std::vector<std::filesystem::path> own_launches(const std::filesystem::path& file,
                                                std::vector<std::filesystem::path> listed) {
  const nlohmann::json pooled = json_in_file(file);
  if (!pooled.contains("run_ids") || !pooled["run_ids"].is_array()) return listed;
  const nlohmann::json& run_ids = pooled["run_ids"];
  for (std::size_t i = 0; i < std::min(listed.size(), run_ids.size()); ++i) {
    const std::filesystem::path result = file.parent_path() / listed[i];
    const nlohmann::json document = json_in_file(result);
    // The reader of the launches reports one that is missing or damaged.
    if (!document.contains("run_id") || document["run_id"] == run_ids[i]) continue;
    const std::filesystem::path backup = backup_of(result, run_ids[i]);
    if (backup == result) {
      throw InputError(fmt::format(
          "{} is another run than {} lists: to pool the launches that are there now, run "
          "`mergewise rank` on their directory",
          result.string(), file.string()));
    }
    listed[i].replace_filename(backup.filename());
  }
  return listed;
}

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
