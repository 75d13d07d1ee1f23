// SPDX-License-Identifier: Apache-2.0
#include "bench/steps/reporters.hpp"

#include <benchmark/benchmark.h>
#include <nlohmann/json.hpp>

#include <cmath>
#include <fstream>

// The library means to remove its CSV, but its flags still offer it.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

namespace mergewise {
namespace {

template <typename Reporter>
class StrictReporter : public Reporter {
 public:
  using Run = benchmark::BenchmarkReporter::Run;

  explicit StrictReporter(const StepNotes& notes) : notes_(notes) {}

  // The library calls this after the last repetition of a benchmark.
  void ReportRuns(const std::vector<Run>& runs) override {
    // An error has a time of zero, which other tools take for a step that got 100 % faster.
    if (runs.empty() || notes_.lacks_times(runs.front().run_name.function_name)) return;
    std::vector<Run> finite = runs;
    for (Run& run : finite) {
      // Before version 1.8.4, the variation of a counter that is always zero is NaN.
      for (auto& [name, counter] : run.counters) {
        if (!std::isfinite(counter.value)) counter.value = 0;
      }
      // So is that of a CPU time which is too short for its clock.
      if (!std::isfinite(run.cpu_accumulated_time)) run.cpu_accumulated_time = 0;
      // The library drops the label of a statistic unless all repetitions have the same.
      if (run.run_type == Run::RT_Aggregate)
        run.report_label = notes_.pooled_label(run.run_name.function_name);
    }
    Reporter::ReportRuns(finite);
  }

 protected:
  [[nodiscard]] const StepNotes& notes() const { return notes_; }

 private:
  const StepNotes& notes_;
};

using CsvReporter = StrictReporter<benchmark::CSVReporter>;

// The library's own tools, and github-action-benchmark, ignore the keys that they do not know.
class JsonReporter : public StrictReporter<benchmark::JSONReporter> {
 public:
  using StrictReporter::StrictReporter;

  // The library's version only closes the list of rows and the document.
  void Finalize() override {
    const std::string object =
        notes().to_json().dump(2, ' ', false, nlohmann::json::error_handler_t::replace);
    GetOutputStream() << "\n  ]," << object.substr(1) << '\n';
  }
};

template <typename Reporter>
class FileReporter final : public Reporter {
 public:
  template <typename Argument>
  FileReporter(const Argument& argument, bool& lost_output)
      : Reporter(argument), lost_output_(lost_output) {}

  void Finalize() override {
    Reporter::Finalize();
    lost_output_ = !this->GetOutputStream().flush();
  }

 private:
  bool& lost_output_;
};

}  // namespace

std::unique_ptr<benchmark::BenchmarkReporter> display_reporter(ReportFormat format,
                                                               const StepNotes& notes) {
  if (format == ReportFormat::kJson) return std::make_unique<JsonReporter>(notes);
  if (format == ReportFormat::kCsv) return std::make_unique<CsvReporter>(notes);
  return nullptr;
}

std::unique_ptr<benchmark::BenchmarkReporter> file_reporter(ReportFormat format,
                                                            const StepNotes& notes,
                                                            bool& lost_output) {
  using benchmark::ConsoleReporter;
  if (format == ReportFormat::kJson)
    return std::make_unique<FileReporter<JsonReporter>>(notes, lost_output);
  if (format == ReportFormat::kCsv)
    return std::make_unique<FileReporter<CsvReporter>>(notes, lost_output);
  return std::make_unique<FileReporter<ConsoleReporter>>(ConsoleReporter::OO_None, lost_output);
}

void spoil_earlier_output(const LibraryFlags& flags) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(flags.out, ignored)) return;
  std::ofstream file(flags.out);
  // A run that dies before its first row leaves this too, and `compare` knows it as a crash.
  if (flags.out_format == ReportFormat::kJson)
    file << "{\n  \"context\": {},\n  \"benchmarks\": [\n";
}

}  // namespace mergewise

#pragma GCC diagnostic pop
