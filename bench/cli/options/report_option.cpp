// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/options/report_option.hpp"

#include "bench/loaders/data_directory.hpp"
#include "bench/measure/run/stop_signals.hpp"
#include "bench/result/report_page.hpp"

#include <CLI/CLI.hpp>
#include <strings.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>

namespace mergewise {

void add_report_option(CLI::App& command, bool& wanted) {
  const char* setting = std::getenv("MERGEWISE_REPORT");
  wanted = setting == nullptr || ::strcasecmp(setting, "off") != 0;
  command.add_flag_callback(
      "--no-report", [&wanted] { wanted = false; },
      "Do not write report.html (same as MERGEWISE_REPORT=off)");
}

void add_baseline_option(CLI::App& command, std::string& baseline) {
  command.add_option(
      "--baseline", baseline,
      "Also give each change against this strategy, with the same compressor or "
      "else uncompressed, and its gain on each rival; the verdict stays against DDP's default");
}

void write_report_page(const std::filesystem::path& result, const std::string& format,
                       const std::string& baseline) {
  std::fflush(stdout);
  // A reader such as `head` may have left meanwhile, which must not change the exit code.
  std::signal(SIGPIPE, SIG_IGN);
  const int out = ::fileno(format == "table" ? stdout : stderr);
  // Programs that read the output get a single line about the page.
  if (format == "table" || ::isatty(out) != 0) {
    ::dprintf(out, "Making the report page (--no-report skips it) ...\n");
  }
  try {
    make_report(result, baseline, python_command_directories(), stop_requested);
  } catch (const std::exception& error) {
    print_notes({std::string("no report: ") + error.what()});
    return;
  }
  ::dprintf(out, "Report: %s\n", report_file(result).c_str());
}

}  // namespace mergewise
