// SPDX-License-Identifier: Apache-2.0
// Collects a run's result and keeps it on disk. A write costs more with each case, so writes get
// rarer as it grows. abandon() can save all cases at any moment.
#pragma once

#include "bench/measure/run/advisor.hpp"
#include "bench/measure/run/records.hpp"
#include "bench/result/result_directory.hpp"

#include <filesystem>
#include <mutex>
#include <string>
#include <vector>

namespace mergewise {

/// Returns the nanoseconds without a write after one that `took` so many, if writing is to take one
/// in `period_in_writes` parts of the time. A disk that stalled once suspends saving for 30 s at
/// most.
[[nodiscard]] Stamp pause_after_write(Stamp took, int period_in_writes);

/// Only rank 0 has a writer. It is thread-safe, because the control plane's thread may call
/// abandon() while the main thread adds cases. A failed write does not throw, but check_saved()
/// reports it.
class ResultWriter {
 public:
  /// Creates the directory. Throws InputError if it is not writable.
  ResultWriter(std::filesystem::path directory, Result base);

  /// Loads the finished case sets and the trace of an earlier run, if the directory has a
  /// result.json. Throws InputError if that run cannot be resumed. `set_order` has the keys of all
  /// sets, so that one which is measured again returns to its place.
  void resume(std::vector<SetKey> set_order);
  void set_setup(RunSetup setup);
  void set_config(nlohmann::json config);
  /// Replaces the environment of this start with a more complete record.
  void set_environment(nlohmann::json environment);
  /// Keeps the batches of a search, so that a resumed run need not repeat it.
  void add_fitted_jobs(const std::vector<FittedJob>& jobs);
  /// Adds the set's profile and calibrations.
  void start_set(const SetRecords& set);
  /// Replaces the records of the set in progress. They are saved in case this process is killed,
  /// but saving takes at most 5 % of the run time. Throws BackendError if all writes have failed
  /// for the run's timeout.
  void update_set(const SetRecords& set, const BenchmarkResult& so_far);
  /// Adds the finished set, and discards the partial records. It writes the files, unless they are
  /// so large that this would take over 5 % of the run time.
  void finish_set(const SetRecords& set, const Samples& samples);
  /// Writes the final result. It is marked complete if all case sets were started, unless the
  /// budget cut a case short.
  void complete(const Advisor& advisor, bool all_started);
  /// Ends the run early and saves the partial cases with `reason`. Returns a clause that tells what
  /// was saved and where. Waits at most five seconds for another thread's write.
  [[nodiscard]] std::string abandon(const std::string& reason);
  /// Throws BackendError if the latest write failed.
  void check_saved() const;
  /// Returns the message that check_saved() would throw, or "".
  [[nodiscard]] std::string last_error() const;

  /// Its verdict may lack the latest sets, until complete() or abandon().
  [[nodiscard]] Result snapshot() const;
  /// Returns whether the verdict has all finished sets, as it does after a set that was written.
  [[nodiscard]] bool has_verdict() const;
  /// Returns a line such as "Result: FILE" for each file that was written.
  [[nodiscard]] std::string files_text() const;
  /// Returns whether the result file was written at least once.
  [[nodiscard]] bool saved() const { return directory_.saved(); }
  /// Returns the path of STEM.json, or of STEM-TIME-PID.json if another run uses the directory.
  [[nodiscard]] std::filesystem::path file(const std::string& stem) const {
    return directory_.file(stem);
  }

 private:
  void decide();
  void write();
  void write_and_schedule_next();

  [[nodiscard]] std::string saved_files_message() const;

  ResultDirectory directory_;
  Advisor advisor_{};  // empty until the result is complete
  std::string advice_files_;
  std::string failure_;          // the error of the latest write, or ""
  bool current_ = false;         // The latest write saved the result file.
  std::filesystem::path trace_;  // the trace file if it is up to date, else empty
  Stamp failing_since_ = 0;
  bool abandoned_ = false;
  bool has_verdict_ = false;  // The result's verdict covers all of its cases.
  Stamp next_write_ = 0;      // the earliest time to save partial records again
  Stamp next_set_write_ = 0;  // and to save further finished sets
  bool has_unsaved_sets_ = false;
  mutable std::timed_mutex mutex_;
  Result result_;
  std::vector<CaseRecord> partial_;
  std::vector<SetKey> set_order_;  // only in a resumed run
  std::vector<TraceCase> traces_;
  JsonMember earlier_events_;  // the trace events of the resumed run
};

}  // namespace mergewise
