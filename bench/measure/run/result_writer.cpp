// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/result_writer.hpp"

#include "bench/core/error.hpp"
#include "bench/diagnose/case_diagnosis.hpp"
#include "bench/distributed/net/host_name.hpp"
#include "bench/result/one_speed.hpp"
#include "bench/result/resume.hpp"
#include "bench/result/untimed.hpp"
#include "bench/verdict/decide.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

namespace mergewise {

Stamp pause_after_write(Stamp took, int period_in_writes) {
  constexpr Stamp kLongestPause = 30'000'000'000;
  return std::min((period_in_writes - 1) * took, kLongestPause);
}

ResultWriter::ResultWriter(std::filesystem::path directory, Result base)
    : directory_(std::move(directory)), result_(std::move(base)) {}

void ResultWriter::decide() {
  if (has_verdict_) return;
  correct_to_one_speed({result_.cases});
  result_.verdict = decide_verdict(result_.cases);
  has_verdict_ = true;
}

void ResultWriter::write() {
  if (abandoned_) return;  // The replay may continue for a moment, and would add its set twice.
  const std::size_t finished = result_.cases.size();
  result_.cases.append_range(partial_);
  if (failure_.empty()) failing_since_ = now();
  failure_.clear();
  current_ = false;
  has_unsaved_sets_ = false;
  try {
    if (!partial_.empty()) has_verdict_ = false;
    decide();
    directory_.save(result_);
    current_ = directory_.saved();
    if (current_ && advisor_.save_files) advice_files_ = advisor_.save_files(result_, directory_);
    if (current_ && trace_ != file("trace")) {
      write_file(file("trace"), to_chrome_trace(traces_, *earlier_events_).dump());
      trace_ = file("trace");
    }
  } catch (const std::exception& error) {
    failure_ = error.what();
  }
  result_.cases.resize(finished);
  if (!partial_.empty()) has_verdict_ = false;
}

// Every rank waits while rank 0 writes. A short write is repeated sooner, since few would notice
// it.
void ResultWriter::write_and_schedule_next() {
  constexpr Stamp kLongWrite = 50'000'000;
  const Stamp begin = now();
  write();
  const Stamp took = now() - begin;
  const auto after = [&](int writes) { return begin + took + pause_after_write(took, writes); };
  const bool starts_a_set = partial_.empty();
  if (took >= kLongWrite) {
    next_write_ = after(100);
  } else {
    next_write_ = starts_a_set ? 0 : after(20);
  }
  if (starts_a_set) next_set_write_ = took >= kLongWrite ? after(20) : 0;
}

std::string ResultWriter::saved_files_message() const {
  if (current_ && has_measurements(result_.cases))
    return "what was measured is in " + file("result").string();
  if (failure_.empty()) return "nothing was measured";
  return directory_.saved() ? "only an earlier state is in " + file("result").string()
                            : "no result was saved";
}

std::string ResultWriter::last_error() const {
  const std::scoped_lock lock(mutex_);
  return failure_.empty()
             ? ""
             : "rank 0 on " + host_name() + ": " + failure_ + "; " + saved_files_message();
}

void ResultWriter::check_saved() const {
  if (const std::string text = last_error(); !text.empty()) throw BackendError(text);
}

std::string ResultWriter::files_text() const {
  const std::scoped_lock lock(mutex_);
  std::string text = advice_files_;
  if (!directory_.older().empty()) text += "Older:  " + directory_.older().string() + "\n";
  if (current_) text += "Result: " + file("result").string() + "\n";
  if (!trace_.empty())
    text += "Trace:  " + trace_.string() + " (open it in https://ui.perfetto.dev)\n";
  return text;
}

void ResultWriter::add_fitted_jobs(const std::vector<FittedJob>& jobs) {
  const std::scoped_lock lock(mutex_);
  result_.fitted_jobs.append_range(jobs);
}

void ResultWriter::start_set(const SetRecords& set) {
  const std::scoped_lock lock(mutex_);
  result_.profiles.insert_or_assign(set.profile_key(), set.set.costs.profile);
  for (const Calibration& calibration : set.set.costs.calibrations)
    result_.calibrations.emplace_back(calibration).profile = set.profile_key();
}

void ResultWriter::update_set(const SetRecords& set, const BenchmarkResult& so_far) {
  std::vector<CaseRecord> cases = set.cases(so_far);
  const std::scoped_lock lock(mutex_);
  partial_ = std::move(cases);
  // The cases are saved as partial. If the process were killed now, --resume would otherwise take
  // their set for finished.
  for (CaseRecord& record : partial_) {
    if (record.outcome.status != CaseStatus::kOk) continue;
    record.outcome.status = CaseStatus::kPartial;
    record.outcome.reason = "still being measured";
  }
  if (!has_measurements(partial_)) return;
  const Nanoseconds timeout = set.settings.config.deadline_ns;
  const auto has_failed_too_long = [&] {
    return !failure_.empty() && static_cast<double>(now() - failing_since_) >= timeout;
  };
  // The next write may be due after the timeout, and the disk may have recovered by now.
  const bool is_due = now() >= next_write_ || (has_unsaved_sets_ && now() >= next_set_write_);
  if (is_due || has_failed_too_long()) write_and_schedule_next();
  if (has_failed_too_long())
    throw BackendError("its disk has taken no result for " + human_time(timeout));
}

void ResultWriter::resume(std::vector<SetKey> set_order) {
  const std::scoped_lock lock(mutex_);
  set_order_ = std::move(set_order);
  const std::filesystem::path directory = file("result").parent_path();
  if (!std::filesystem::exists(directory / "result.json")) return;
  const bool loses_no_case = resume_from(result_, directory / "result.json");
  if (loses_no_case) directory_.continue_older();
  if (result_.cases.empty()) return;
  has_verdict_ = false;
  *earlier_events_ = read_chrome_events(directory / "trace.json");
  write();
}

void ResultWriter::set_config(nlohmann::json config) {
  const std::lock_guard lock(mutex_);
  *result_.config = std::move(config);
}

void ResultWriter::set_setup(RunSetup setup) {
  const std::scoped_lock lock(mutex_);
  result_.setup = std::move(setup);
}

void ResultWriter::set_environment(nlohmann::json environment) {
  const std::scoped_lock lock(mutex_);
  JsonMember& of_this_start =
      result_.resumed.empty() ? result_.environment : result_.resumed.back().environment;
  *of_this_start = std::move(environment);
}

void ResultWriter::finish_set(const SetRecords& set, const Samples& samples) {
  std::vector<CaseRecord> cases = set.cases(samples.benchmark, samples.clocks);
  const std::scoped_lock lock(mutex_);
  std::ranges::move(cases, std::back_inserter(result_.cases));
  std::ranges::move(set.traces(samples.benchmark), std::back_inserter(traces_));
  std::ranges::move(set.order(samples.benchmark), std::back_inserter(result_.order));
  diagnose_cases(std::span(result_.cases).last(cases.size()), result_.profiles, false);
  if (!set_order_.empty()) sort_sets(result_.cases, set_order_);
  has_verdict_ = false;
  partial_.clear();
  trace_.clear();
  has_unsaved_sets_ = true;
  if (now() >= next_set_write_) write_and_schedule_next();
}

void ResultWriter::complete(const Advisor& advisor, bool all_started) {
  const std::scoped_lock lock(mutex_);
  result_.complete = all_started && count_partial(result_.cases) == 0;
  if (result_.complete) result_.fitted_jobs.clear();
  // Only now can every set be compared with those of all other compressors.
  diagnose_cases(result_.cases, result_.profiles, false);
  decide();
  advisor_ = advisor;
  result_.advice = advisor.advise(result_);
  write();
}

std::string ResultWriter::abandon(const std::string& reason) {
  std::unique_lock lock(mutex_, std::chrono::seconds(5));
  if (!lock.owns_lock())
    return "the latest samples could not be saved, since the disk does not answer";
  for (CaseRecord& record : partial_) {
    if (record.outcome.status == CaseStatus::kFailed ||
        record.outcome.status == CaseStatus::kSkipped)
      continue;
    record.outcome.status = CaseStatus::kPartial;
    record.outcome.reason = reason;
  }
  result_.cases.append_range(partial_);
  if (!partial_.empty()) has_verdict_ = false;
  partial_.clear();
  write();
  abandoned_ = true;
  return (failure_.empty() ? "" : failure_ + "; ") + saved_files_message();
}

bool ResultWriter::has_verdict() const {
  const std::scoped_lock lock(mutex_);
  return has_verdict_;
}

Result ResultWriter::snapshot() const {
  const std::scoped_lock lock(mutex_);
  return result_;
}

}  // namespace mergewise
