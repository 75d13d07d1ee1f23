// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/check_session.hpp"

#include "bench/core/standard_output.hpp"
#include "bench/core/terminal.hpp"
#include "bench/measure/cluster_check/check.hpp"
#include "bench/measure/session/shutdown.hpp"
#include "bench/measure/terminal/device_line.hpp"
#include "bench/runtime/replay/exchange.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <sys/stat.h>

#include <cstdio>

namespace mergewise {
namespace {

// When the report goes to a file, the terminal or the job's error log would show a failure without
// a cause.
void repeat_problems_if_redirected(const CheckRecord& record) {
  struct stat output{};
  if (fstat(fileno(standard_output()), &output) != 0 || !S_ISREG(output.st_mode)) return;
  for (const Finding& finding : record.findings) {
    if (finding.must_fix) fmt::print(stderr, "mergewise: {}\n", finding.sentence());
  }
}

}  // namespace

ExitCode run_check(const CheckRequest& request, const RankIdentity& identity,
                   const Rendezvous& rendezvous, const NetworkOptions& network, bool local_launch) {
  const auto backend = make_backend(device_kind(request.device), identity);
  ShutdownHandler shutdown(identity.rank, local_launch);
  const auto control = ControlPlane::connect(
      identity, rendezvous, network, [&](const RankFailure& failure) { shutdown.fail(failure); });
  shutdown.remove_rendezvous_dir(rendezvous);
  const std::string mismatch =
      request.cluster ? cluster_mismatch(*request.cluster, list_hosts(*control, control->size()))
                      : "";
  if (!mismatch.empty()) {
    if (identity.rank == 0 || !local_launch) throw InputError(mismatch);
    return ExitCode::kBadInput;
  }
  const bool json = request.format == "json";
  const auto print = [&](const std::string& text) {
    std::fputs((json ? text : fit_to_terminal(text)).c_str(), standard_output());
    std::fflush(standard_output());
  };
  CheckSettings settings{request.budget_ns, stop_requested};
  settings.cluster = request.cluster;
  std::vector<Finding> shown;
  settings.on_hosts = [&](const CheckRecord& record) {
    shown = record.findings;
    if (!json) {
      print(device_line(record.ranks.front().at("environment"), false) + hosts_table(record) +
            (shown.empty() ? "" : "\n" + finding_lines(shown)));
    } else {
      // If NCCL hangs, no JSON follows.
      std::fputs(finding_lines(shown).c_str(), stderr);
    }
  };
  try {
    const auto record = check_hosts(*control, *backend, network, settings);
    if (!record) shutdown.stop();
    if (identity.rank == 0) {
      print(json ? to_json(*record).dump(2) + "\n" : findings_text(*record, shown));
      repeat_problems_if_redirected(*record);
    }
    // This comes last, since a launcher may kill rank 0 as soon as another rank ends with a
    // failure.
    const bool needs_fix = from_rank0(*control, int{record->needs_fix()}) != 0;
    return needs_fix ? ExitCode::kRunFailed : ExitCode::kOk;
  } catch (const std::exception& error) {
    shutdown.fail(control->report_failure(error.what()));
  }
}

}  // namespace mergewise
