// SPDX-License-Identifier: Apache-2.0
#include "bench/steps/reporters.hpp"

#include <benchmark/benchmark.h>

#include <cmath>
#include <ostream>

// The library means to remove its CSV, but its flags still offer it.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

namespace mergewise {
namespace {

template <typename Reporter>
class StrictReporter final : public Reporter {
 public:
  using Run = benchmark::BenchmarkReporter::Run;

  StrictReporter(const std::set<std::string>& without_times, bool* lost_output)
      : without_times_(without_times), lost_output_(lost_output) {}

  // The library calls this after the last repetition of a benchmark.
  void ReportRuns(const std::vector<Run>& runs) override {
    // An error has a time of zero, which other tools take for a step that got 100 % faster.
    if (runs.empty() || without_times_.contains(runs.front().run_name.function_name)) return;
    std::vector<Run> finite = runs;
    for (Run& run : finite) {
      // Before version 1.8.4, the variation of a counter that is always zero is NaN.
      for (auto& [name, counter] : run.counters) {
        if (!std::isfinite(counter.value)) counter.value = 0;
      }
      // So is that of a CPU time which is too short for its clock.
      if (!std::isfinite(run.cpu_accumulated_time)) run.cpu_accumulated_time = 0;
    }
    Reporter::ReportRuns(finite);
  }

  void Finalize() override {
    Reporter::Finalize();
    if (lost_output_ != nullptr) *lost_output_ = !this->GetOutputStream().flush();
  }

 private:
  const std::set<std::string>& without_times_;
  bool* lost_output_;
};

}  // namespace

std::unique_ptr<benchmark::BenchmarkReporter> strict_reporter(
    ReportFormat format, const std::set<std::string>& without_times, bool* lost_output) {
  if (format == ReportFormat::kJson)
    return std::make_unique<StrictReporter<benchmark::JSONReporter>>(without_times, lost_output);
  if (format == ReportFormat::kCsv)
    return std::make_unique<StrictReporter<benchmark::CSVReporter>>(without_times, lost_output);
  return nullptr;
}

}  // namespace mergewise

#pragma GCC diagnostic pop
