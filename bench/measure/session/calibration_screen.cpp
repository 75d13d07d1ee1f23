// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/calibration_screen.hpp"

#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/control/placement.hpp"
#include "bench/measure/terminal/device_line.hpp"

#include <fmt/format.h>

namespace mergewise {
namespace {

// Lists the files that were written, and then why the others were not.
std::string files_text(const CalibrationRequest& request, const CalibrationRecord& record) {
  std::string written;
  std::string missing;
  if (!record.profile.empty()) {
    written += fmt::format("Profile: {} (mergewise plan --profile reads it)\n", record.profile);
  } else if (record.untimed) {
    missing += "Profile: none, since plans would be made of these times\n";
  } else {
    missing += "Profile: none, it needs a model: --model ID --batch N, or --file MODEL\n";
  }
  if (record.cluster.empty()) {
    missing += fmt::format("Cluster: none, since {}\n", record.cluster_text);
  } else {
    written += fmt::format("Cluster: {}: {}\n", record.cluster, record.cluster_text);
  }
  written += fmt::format("Record:  {}{}\n", record_file(request.out).string(),
                         record.notes.empty() ? "" : " (its `notes` list what was left out)");
  return written + missing;
}

}  // namespace

std::string calibration_screen(const CalibrationRequest& request, const CalibrationRecord& record) {
  const std::string text = fmt::format(
      "{}{}{}\nHosts:   {} on {}\nVerdict: {}.\n",
      device_line(*record.environment, record.link && record.ranks == 1), calibration_text(record),
      request.shows_fits ? fits_text(record) : "", counted(record.ranks, "rank"),
      hosts_text(record.hosts), calibration_verdict(record));
  return fit_to_terminal(text) + files_text(request, record);
}

}  // namespace mergewise
