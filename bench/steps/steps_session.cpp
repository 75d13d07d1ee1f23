// SPDX-License-Identifier: Apache-2.0
#include "bench/steps/steps_session.hpp"

#include "bench/core/standard_output.hpp"
#include "bench/core/text.hpp"
#include "bench/result/untimed.hpp"
#include "bench/runtime/replay/exchange.hpp"
#include "bench/steps/machine_context.hpp"
#include "bench/steps/reporters.hpp"
#include "bench/steps/step_cases.hpp"
#include "bench/steps/step_notes.hpp"
#include "bench/steps/step_replay.hpp"
#include "bench/verdict/rows.hpp"

#include <benchmark/benchmark.h>
#include <ext/stdio_sync_filebuf.h>
#include <fmt/format.h>

#include <ostream>
#include <set>

namespace mergewise {
namespace {

// What rank 0 tells the others. No steps mean that the run is over.
struct StepRequest {
  std::size_t index = 0;
  std::int64_t steps = 0;
};

// What became of the selected cases.
enum class StepsEnd { kFine, kAllSkipped, kCaseFailed, kOutputLost };

// The library's CSV needs the same counters in every row.
void report_steps(benchmark::State& state, const StepOutcome& outcome, const CaseRow& row) {
  const CaseRecord& record = outcome.record;
  auto sample = record.timed.samples_ns.begin();
  for ([[maybe_unused]] auto step : state) state.SetIterationTime(*sample++ / 1e9);
  if (!sends_nothing(record.outcome.flags)) {
    state.counters["hidden"] = row.hidden.value_or(0);
    state.counters["exposed_ms"] = record.recorded.breakdown.value().exposed_ns / 1e6;
  }
  state.counters["buckets"] = static_cast<double>(row.buckets.at(0));
  state.SetLabel(join(label_words(outcome, row), " "));
}

// Rank 0's side, which the library drives.
class Leader {
 public:
  Leader(Testbed& testbed, StepReplay& replay) : testbed_(testbed), replay_(replay) {}

  StepsEnd run(const LibraryFlags& flags) {
    for (const auto& [key, text] : machine_context(testbed_))
      benchmark::AddCustomContext(key, text);
    for (const std::size_t i : selected_by(flags.filter, names_)) {
      auto* const registered = benchmark::RegisterBenchmark(
          names_[i].c_str(), [this, i](benchmark::State& state) { time_case(i, state); });
      registered->UseManualTime();
      if (!flags.names_time_unit) registered->Unit(benchmark::kMillisecond);
    }
    run_library(flags);
    static_cast<void>(from_rank0(testbed_.control, StepRequest()));
    if (kinds_.contains(StepOutcome::Kind::kFailed)) return StepsEnd::kCaseFailed;
    if (lost_output_) return StepsEnd::kOutputLost;
    kinds_.erase(StepOutcome::Kind::kSkipped);
    return kinds_.empty() ? StepsEnd::kAllSkipped : StepsEnd::kFine;
  }

 private:
  void run_library(const LibraryFlags& flags) {
    const auto display = display_reporter(flags.format, notes_);
    const auto file =
        flags.out.empty() ? nullptr : file_reporter(flags.out_format, notes_, lost_output_);
    // The library writes to std::cout, which leads to standard error once the output is reserved.
    __gnu_cxx::stdio_sync_filebuf<char> buffer(standard_output());
    std::ostream output(&buffer);
    if (display) display->SetOutputStream(&output);
    benchmark::RunSpecifiedBenchmarks(display.get(), file.get());
  }

  void time_case(std::size_t index, benchmark::State& state) {
    const StepRequest request{.index = index,
                              .steps = static_cast<std::int64_t>(state.max_iterations)};
    static_cast<void>(from_rank0(testbed_.control, request));
    const StepOutcome outcome = replay_.time(request.index, request.steps);
    kinds_.insert(outcome.kind);
    if (outcome.kind != StepOutcome::Kind::kTimed) {
      notes_.add_untimed(names_[index], outcome);
      state.SkipWithError(outcome.text().c_str());
      return;
    }
    const CaseRow row = rows_of(StepEvidence({&outcome.record, 1}, false)).at(0);
    notes_.add_timed(names_[index], outcome, row);
    report_steps(state, outcome, row);
  }

  Testbed& testbed_;
  StepReplay& replay_;
  const std::vector<std::string> names_ = step_names(testbed_.settings);
  StepNotes notes_;
  std::set<StepOutcome::Kind> kinds_;
  bool lost_output_ = false;
};

void follow_rank0(ControlPlane& control, StepReplay& replay) {
  for (;;) {
    const StepRequest request = from_rank0(control, StepRequest());
    if (request.steps == 0) return;
    static_cast<void>(replay.time(request.index, request.steps));
  }
}

}  // namespace

void list_steps(const RunSettings& settings, const LibraryFlags& flags) {
  const std::vector<std::string> names = step_names(settings);
  for (const std::size_t index : selected_by(flags.filter, names))
    fmt::print(standard_output(), "{}{}\n", names[index], kManualTimeSuffix);
}

ExitCode steps_session(const RunSettings& asked, const RankAddress& address,
                       const LibraryFlags& flags, const std::string& obstacle) {
  RankSession session(asked, address);
  session.connect();
  std::string refusal;
  session.guarded([&] {
    refusal = session.control().broadcast(obstacle);
    if (refusal.empty()) refusal = unsupported_topology(session.settings(), session.control());
  });
  if (!refusal.empty()) return session.refuse(refusal);
  StepsEnd end = StepsEnd::kFine;
  session.measure([&](Testbed& testbed) {
    StepReplay replay(testbed);
    if (testbed.control.rank() == 0) {
      end = Leader(testbed, replay).run(flags);
    } else {
      follow_rank0(testbed.control, replay);
    }
    // A launcher may kill rank 0 as soon as another rank has failed, so its output is complete now.
    end = from_rank0(testbed.control, end);
  });
  if (end == StepsEnd::kAllSkipped)
    return session.refuse("every selected case was skipped, so nothing was timed: select others");
  if (end == StepsEnd::kOutputLost && address.identity.rank == 0)
    throw BackendError(fmt::format("cannot write {}: is the disk full?", flags.out.string()));
  return end == StepsEnd::kFine ? ExitCode::kOk : ExitCode::kRunFailed;
}

}  // namespace mergewise
