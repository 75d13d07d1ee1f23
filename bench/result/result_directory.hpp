// SPDX-License-Identifier: Apache-2.0
// Manages a run's files in its output directory, so that it overwrites neither an older result nor
// the files of a concurrent run.
#pragma once

#include "bench/result/result.hpp"

#include <cstddef>
#include <filesystem>
#include <string>
#include <vector>

namespace mergewise {

/// The class is not thread-safe.
class ResultDirectory {
 public:
  /// Creates the directory, and throws InputError if it is not writable. Locks it to claim the
  /// plain file names, unless another run holds the lock.
  explicit ResultDirectory(std::filesystem::path directory);
  ~ResultDirectory();
  ResultDirectory(const ResultDirectory&) = delete;
  ResultDirectory& operator=(const ResultDirectory&) = delete;

  /// Writes the result, unless it has no measurements and an older result exists. The older one is
  /// backed up with a timestamp. Only a simulation that equals the older one leaves no backup.
  /// Throws BackendError.
  void save(const Result& result);
  /// Makes the older result the first state of this one, so that save() replaces it without a
  /// backup.
  void continue_older();
  /// Returns whether any save() wrote file("result").
  [[nodiscard]] bool saved() const { return saved_; }
  /// Returns the path of STEM.json, or of STEM-TIME-PID.json if another run has the plain names.
  [[nodiscard]] std::filesystem::path file(const std::string& stem) const;
  /// Returns the path of the older result's backup, or an empty path.
  [[nodiscard]] std::filesystem::path older() const {
    return backups_.empty() ? "" : backups_.front();
  }

 private:
  void use_unique_names();

  std::filesystem::path directory_;
  int lock_ = -1;
  std::string suffix_;
  std::filesystem::file_time_type known_;  // result.json's time when we last checked or wrote it
  bool saved_ = false;
  std::vector<std::filesystem::path> backups_;  // backups of the older result, report and trace
};

/// Backs up each existing file as STEM-TIME.EXTENSION, where TIME is the modification time of the
/// first one. A number follows if another file has that name, and a hard link that an earlier call
/// made is used again. Returns the backups' paths. Throws BackendError.
std::vector<std::filesystem::path> back_up_with_timestamp(std::vector<std::filesystem::path> files);

/// Gives a document or a page that Mergewise did not write a timestamp, and says so. Call it before
/// you replace or remove a file whose name the user did not choose. Throws BackendError.
void keep_foreign_file(const std::filesystem::path& file);

/// Returns whether any case has samples, or has ended as ok or failed.
[[nodiscard]] bool has_measurements(const std::vector<CaseRecord>& cases);

/// Returns whether there are cases, and all belong to jobs whose ratio is out of reach.
[[nodiscard]] bool all_jobs_skipped(const std::vector<CaseRecord>& cases);

/// Returns the message for such a result. `older` is a result that stays in its place, or empty.
[[nodiscard]] std::string all_skipped_text(const Result& result, const std::filesystem::path& older,
                                           const std::string& remedy);

/// Returns how many cases were stopped early.
[[nodiscard]] std::ptrdiff_t count_partial(const std::vector<CaseRecord>& cases);

/// Returns whether every case is ok or skipped.
[[nodiscard]] bool all_fine(const std::vector<CaseRecord>& cases);

}  // namespace mergewise
