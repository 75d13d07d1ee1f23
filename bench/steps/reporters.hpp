// SPDX-License-Identifier: Apache-2.0
// Makes Google Benchmark's JSON and CSV safe for the programs that read them.
#pragma once

#include "bench/steps/library_flags.hpp"
#include "bench/steps/step_notes.hpp"

#include <memory>

namespace benchmark {
class BenchmarkReporter;
}

namespace mergewise {

/// Returns the library's reporter of JSON or CSV, but without the rows of cases that lack times,
/// and with finite counters. The JSON ends with the notes, which may grow and must outlive the
/// reporter. Returns null for the console, which shows errors in place of times.
[[nodiscard]] std::unique_ptr<benchmark::BenchmarkReporter> display_reporter(
    ReportFormat format, const StepNotes& notes);

/// Does the same for a file, also in the console's format. The library ignores a failed write, so
/// the reporter finally says in `lost_output` whether there was one.
[[nodiscard]] std::unique_ptr<benchmark::BenchmarkReporter> file_reporter(ReportFormat format,
                                                                          const StepNotes& notes,
                                                                          bool& lost_output);

/// Cuts off the output of an earlier run, which would pass for this one's if the ranks never met.
/// Does nothing unless `flags.out` is a regular file.
void spoil_earlier_output(const LibraryFlags& flags);

}  // namespace mergewise
