// SPDX-License-Identifier: Apache-2.0
// Makes Google Benchmark's JSON and CSV safe for the programs that read them.
#pragma once

#include "bench/steps/library_flags.hpp"

#include <memory>
#include <set>
#include <string>

namespace benchmark {
class BenchmarkReporter;
}

namespace mergewise {

/// Returns the library's reporter of this format, but without the rows of the benchmarks in
/// `without_times`, and with finite counters. That set may grow, and must outlive the reporter.
/// Returns null for the console, which shows errors in place of times. The library ignores a failed
/// write, so the reporter finally says in `lost_output` whether there was one.
[[nodiscard]] std::unique_ptr<benchmark::BenchmarkReporter> strict_reporter(
    ReportFormat format, const std::set<std::string>& without_times, bool* lost_output = nullptr);

}  // namespace mergewise
