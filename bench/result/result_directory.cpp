// SPDX-License-Identifier: Apache-2.0
#include "bench/result/result_directory.hpp"

#include "bench/core/error.hpp"
#include "bench/result/output_checks.hpp"
#include "bench/result/report_page.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <ctime>
#include <fstream>
#include <sstream>

namespace mergewise {
namespace {

namespace fs = std::filesystem;

// Returns the earliest possible time for a missing file.
fs::file_time_type written_at(const fs::path& file) {
  std::error_code ignored;
  return fs::last_write_time(file, ignored);
}

// "-20261225T061500Z": without colons, which some file systems and CI's artifacts reject.
std::string time_suffix(fs::file_time_type time) {
  const std::time_t seconds =
      std::chrono::system_clock::to_time_t(std::chrono::file_clock::to_sys(time));
  std::tm parts{};
  char text[32];
  return {text, std::strftime(text, sizeof text, "-%Y%m%dT%H%M%SZ", gmtime_r(&seconds, &parts))};
}

// A config has only the path of a model file, so the cases and profiles must be equal too.
bool are_equal_simulations(const fs::path& older, const fs::path& newer) {
  const auto content = [](const fs::path& file) {
    auto document = nlohmann::json::parse(std::ifstream(file), nullptr, false);
    nlohmann::json parts;
    for (const char* key : {"simulated", "config", "profiles", "cases"}) {
      if (document.contains(key)) parts[key] = std::move(document[key]);
    }
    return parts;
  };
  return content(older) == content(newer);
}

void remove_backups(std::vector<fs::path>& backups) {
  std::error_code ignored;
  for (const fs::path& file : backups) fs::remove(file, ignored);
  backups.clear();
}

// A report has our name in its title, after the policy that all our templates state. The page of
// one launch only links to a report. reports/mergewise_report/outputs.py has the same rule.
bool is_our_page(std::string_view text) {
  constexpr std::string_view kPolicy =
      R"(http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline')";
  constexpr std::string_view kLink = R"(<a href="../report.html">the report of all launches</a>)";
  const std::string_view head = text.substr(0, text.find("</title>"));
  const bool is_report = head.contains(kPolicy) && head.contains("Mergewise");
  return is_report || (head.ends_with("One launch of a Mergewise run") && text.contains(kLink));
}

}  // namespace

bool has_measurements(const std::vector<CaseRecord>& cases) {
  return std::ranges::any_of(cases, [](const CaseRecord& record) {
    return !record.timed.samples_ns.empty() || record.outcome.status == CaseStatus::kOk ||
           record.outcome.status == CaseStatus::kFailed;
  });
}

bool all_jobs_skipped(const std::vector<CaseRecord>& cases) {
  return !cases.empty() && std::ranges::all_of(cases, [](const CaseRecord& record) {
    return is_skipped(record.job.ratio_fit);
  });
}

std::string all_skipped_text(const Result& result, const fs::path& older,
                             const std::string& remedy) {
  const CaseRecord& first = result.cases.at(0);
  return fmt::format("{}: every job was skipped{} ({}: {}); {}", result.name,
                     older.empty() ? "" : ", and " + older.string() + " is still an older result",
                     first.job.model, first.job.ratio_fit.value().skipped, remedy);
}

std::ptrdiff_t count_partial(const std::vector<CaseRecord>& cases) {
  return std::ranges::count_if(cases, [](const CaseRecord& record) {
    return record.outcome.status == CaseStatus::kPartial;
  });
}

bool all_fine(const std::vector<CaseRecord>& cases) {
  return std::ranges::all_of(cases, [](const CaseRecord& record) {
    return record.outcome.status == CaseStatus::kOk ||
           record.outcome.status == CaseStatus::kSkipped;
  });
}

std::vector<fs::path> back_up_with_timestamp(std::vector<fs::path> files) {
  std::erase_if(files, [](const fs::path& file) { return !fs::is_regular_file(file); });
  if (files.empty()) return {};
  const std::string time = time_suffix(written_at(files[0]));
  std::string suffix = time;
  const auto backup_path = [&](const fs::path& file) {
    return file.parent_path() / (file.stem().string() + suffix + file.extension().string());
  };
  const auto is_backed_up = [&](const fs::path& file) {
    std::error_code missing;
    return fs::equivalent(file, backup_path(file), missing);
  };
  const auto taken = [&](const fs::path& file) {
    return fs::exists(backup_path(file)) && !is_backed_up(file);
  };
  for (int number = 2; std::ranges::any_of(files, taken); ++number) {
    suffix = fmt::format("{}-{}", time, number);
  }
  std::vector<fs::path> backups;
  std::vector<fs::path> made;
  for (const fs::path& file : files) {
    backups.push_back(backup_path(file));
    if (is_backed_up(file)) continue;
    made.push_back(backups.back());
    // A hard link needs no space, and leaves the original in place until the new file is complete.
    std::error_code error;
    fs::create_hard_link(fs::canonical(file), backups.back(), error);
    if (error) fs::copy_file(file, backups.back(), error);
    if (!error) continue;
    remove_backups(made);
    throw BackendError(fmt::format("cannot keep the older '{}': {}; choose another directory",
                                   file.string(), error.message()));
  }
  return backups;
}

void keep_foreign_file(const fs::path& file) {
  if (std::error_code missing; !fs::is_regular_file(file, missing)) return;
  std::ostringstream content;
  content << std::ifstream(file).rdbuf();
  const std::string_view text = content.view();
  // Each of our documents has our name in its schema.
  const bool is_ours =
      file.extension() == ".html" ? is_our_page(text) : text.contains("\"mergewise/");
  if (is_ours) return;
  const fs::path backup = back_up_with_timestamp({file}).at(0);
  fs::remove(file);
  fmt::print(stderr, "mergewise: note: {} was not written by Mergewise, and is now {}\n",
             file.string(), backup.string());
}

ResultDirectory::ResultDirectory(fs::path directory) : directory_(std::move(directory)) {
  prepare_output_directory(directory_);
  lock_ = ::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (::flock(lock_, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) use_unique_names();
  known_ = written_at(file("result"));
}

ResultDirectory::~ResultDirectory() {
  if (lock_ >= 0) ::close(lock_);
}

fs::path ResultDirectory::file(const std::string& stem) const {
  return directory_ / (stem + suffix_ + ".json");
}

void ResultDirectory::use_unique_names() {
  suffix_ = fmt::format("{}-{}", time_suffix(fs::file_time_type::clock::now()), ::getpid());
  saved_ = false;
}

void ResultDirectory::continue_older() {
  if (!suffix_.empty()) return;  // Another run has the plain names.
  saved_ = true;
  keep_foreign_file(report_file(file("result")));
  std::error_code ignored;
  fs::remove(report_file(file("result")), ignored);  // It would show an earlier state.
}

void ResultDirectory::save(const Result& result) {
  std::error_code ignored;
  const auto taken = [&] { return fs::is_regular_file(file("result"), ignored); };
  // A run on another host may not see the lock, but its writes change the file's time.
  if (suffix_.empty() && taken() && written_at(file("result")) != known_) use_unique_names();
  const bool replaces = !saved_ && taken();
  if (replaces && !has_measurements(result.cases)) return;
  try {
    const fs::path page = report_file(file("result"));
    const fs::path trace = result.simulated ? "" : file("trace");
    if (replaces) backups_ = back_up_with_timestamp({file("result"), page, trace});
    write_result(file("result"), result);
    // A report or trace without a result belongs to someone else, so it is backed up.
    if (!saved_ && !replaces) back_up_with_timestamp({page, trace});
  } catch (const BackendError&) {
    if (replaces) remove_backups(backups_);
    throw;
  }
  if (replaces) fs::remove(report_file(file("result")), ignored);  // It shows the older result.
  saved_ = true;
  known_ = written_at(file("result"));
  if (replaces && result.simulated && are_equal_simulations(older(), file("result")))
    remove_backups(backups_);
}

}  // namespace mergewise
