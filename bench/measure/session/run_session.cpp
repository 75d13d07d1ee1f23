// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/run_session.hpp"

#include "bench/core/standard_output.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/control/control_plane.hpp"
#include "bench/measure/session/rank_session.hpp"
#include "bench/measure/session/result_text.hpp"
#include "bench/measure/session/resume_session.hpp"
#include "bench/measure/session/shutdown.hpp"
#include "bench/measure/terminal/costs_text.hpp"
#include "bench/result/facts.hpp"
#include "bench/result/result_directory.hpp"
#include "bench/result/resume.hpp"
#include "bench/result/utc_now.hpp"
#include "bench/runtime/backend/backend.hpp"
#include "bench/verdict/case_rows.hpp"
#include "bench/verdict/versus.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <memory>
#include <system_error>

namespace mergewise {
namespace {

std::unique_ptr<ResultWriter> start_result(const RunConfig& config, const Backend& backend,
                                           const SessionOptions& options) {
  Result result;
  result.name = config.name;
  *result.environment = environment_of(backend);
  *result.config = to_json(config);
  result.started = utc_now();
  result.run_id = new_run_id();
  result.seed = config.seed;
  return std::make_unique<ResultWriter>(options.out, std::move(result));
}

std::string table_output(const Result& result, const ResultWriter& writer,
                         const SessionOptions& options) {
  const std::filesystem::path file = writer.file("result");
  Screen screen = result_screen(result);
  screen.paths.files = writer.files_text();
  if (options.verbose) {
    const std::string costs = costs_text(result, file);
    return screen_text(screen, result_details(result, options.advisor.text(result, file), costs));
  }
  screen.advice = options.advisor.for_screen(result);
  if (writer.saved()) screen.paths.long_form = report_argument(file);
  return screen_text(screen);
}

ExitCode conclude(const ResultWriter& writer, const SessionOptions& options) {
  Result result = writer.snapshot();
  std::optional<InputError> unknown_baseline;  // The times are printed all the same.
  try {
    add_versus(result.verdict, StepEvidence(result.cases, false), options.baseline);
  } catch (const InputError& error) {
    unknown_baseline = error;
  }
  const bool is_pooled_later = options.is_one_of_launches && result.complete &&
                               has_measurements(result.cases) && writer.last_error().empty();
  if (options.format == "json") {
    fmt::print(standard_output(), "{}\n", to_json(result).dump(2));
  } else if (is_row_format(options.format)) {
    fmt::print(options.is_one_of_launches ? stderr : standard_output(), "{}",
               case_rows(result, result.verdict, options.format));
    fmt::print(stderr, "{}", writer.files_text());
  } else if (!is_pooled_later || options.verbose) {
    fmt::print("{}", table_output(result, writer, options));
  }
  writer.check_saved();
  if (unknown_baseline && result.complete) throw InputError(*unknown_baseline);
  if (result.complete && all_jobs_skipped(result.cases)) {
    throw BackendError(all_skipped_text(result, writer.saved() ? "" : writer.file("result"),
                                        options.remedy_for_skipped(result.cases)));
  }
  if (result.complete && all_fine(result.cases) && !has_measurements(result.cases)) {
    throw UnsupportedError(fmt::format("{}: no case could be measured: {}", result.name,
                                       result.cases.front().outcome.reason));
  }
  return result.complete ? exit_code_of(result.cases) : ExitCode::kRunFailed;
}

std::string budget_option(Nanoseconds time) {
  return time < 120e9 ? fmt::format("--budget {:.0f}s", std::ceil(time / 1e9))
                      : fmt::format("--budget {:.0f}m", std::ceil(time / 60e9));
}

void warn_if_incomplete(const Result& result, const RunConfig& config,
                        const BudgetShortfall& shortfall, bool resumable) {
  if (result.complete) return;
  std::string remedy = "give more with --budget";
  if (const std::string next = budget_option(shortfall.next_ns); resumable) {
    const std::string all = budget_option(shortfall.all_ns);
    remedy = "finish it with --resume " + all +
             (next == all ? "" : ", or go on in parts with at least " + next);
  }
  const std::size_t open =
      static_cast<std::size_t>(count_partial(result.cases)) + shortfall.unstarted_cases;
  fmt::print(stderr,
             "mergewise: the budget of {} ran out, and {} of {} cases {}, so the result is not "
             "complete: {}\n",
             human_time(config.budget_ns), open, result.cases.size() + shortfall.unstarted_cases,
             open == 1 ? "remains" : "remain", remedy);
}

// Sends the table of finished cases to every rank, since rank 0 may be the one that fails.
void share_table(ControlPlane& control, const ResultWriter* writer, ShutdownHandler& shutdown,
                 const SessionOptions& options) {
  std::string table;
  // The table costs more with each case, so it is renewed only when the result is written.
  if (writer && writer->has_verdict()) {
    Screen screen = result_screen(writer->snapshot());
    screen.paths.files = writer->files_text();
    table = screen_text(screen);
  }
  table = control.broadcast(table);
  if (table.empty()) return;
  shutdown.keep_table(std::move(table), options.format == "table" ? STDOUT_FILENO : STDERR_FILENO);
}

// Returns the sets that are finished already, or why the config cannot run on these ranks.
ResumeState start_or_resume(const RunSettings& settings, ControlPlane& control, Backend& backend,
                            ResultWriter* writer, const SessionOptions& options) {
  if (writer != nullptr) writer->set_config(to_json(settings.config));
  ResumeState state;
  state.error = unsupported_topology(settings, control);
  if (!options.ranks_per_host.empty()) {
    const auto layout = ranks_per_host(PlacedRanks(control, Placement::kPacked).chosen_places());
    if (layout != options.ranks_per_host)
      state.error = fmt::format(
          "cannot repeat {}: its hosts had {} ranks, but these have {}: start the ranks as they "
          "were",
          settings.config.source.string(), fmt::join(options.ranks_per_host, " + "),
          fmt::join(layout, " + "));
  }
  if (!state.error.empty()) return state;
  if (options.setup) record_setup(control, backend, options, writer);
  return options.resume ? resume(settings, control, writer) : state;
}

// Returns nothing if standard output cannot be written.
std::optional<ExitCode> print_conclusion(ResultWriter& writer, const SessionOptions& options) {
  try {
    const ExitCode code = options.conclude ? options.conclude(writer) : conclude(writer, options);
    if (std::fflush(standard_output()) == 0) return code;
  } catch (const std::system_error&) {
    if (std::ferror(standard_output()) == 0) throw;
  }
  return std::nullopt;
}

}  // namespace

ExitCode exit_code_of(const std::vector<CaseRecord>& cases) {
  return all_fine(cases) ? ExitCode::kOk : ExitCode::kRunFailed;
}

ExitCode run_session(const RunSettings& asked, const RankIdentity& identity,
                     const Rendezvous& rendezvous, const NetworkOptions& network,
                     const SessionOptions& options) {
  const RunConfig& config = asked.config;
  std::unique_ptr<ResultWriter> writer;
  RankSession session(asked, {identity, rendezvous, network, options.local_launch},
                      options.out / "result.json");
  if (identity.rank == 0) {
    writer = start_result(config, session.backend(), options);
    session.shutdown().set_writer(writer.get());
  }
  session.connect();
  ControlPlane& control = session.control();
  const RunSettings& settings = session.settings();
  const auto after_set = [&] { share_table(control, writer.get(), session.shutdown(), options); };
  const auto keep_environment = [&] {
    if (writer) writer->set_environment(environment_of(session.backend()));
  };
  ResumeState resumed;
  session.guarded([&] {
    resumed = start_or_resume(settings, control, session.backend(), writer.get(), options);
    if (!resumed.finished.empty()) after_set();
  });
  if (!resumed.error.empty()) return session.refuse(resumed.error);
  const bool is_resumable = options.setup.has_value();
  const auto before_set = [&](std::size_t open_cases, const std::string& title) {
    if (!is_resumable) return;
    session.shutdown().keep_remedy(
        fmt::format("the run lacks {}, from {} on: to finish it, add --resume to the same command",
                    counted(static_cast<std::int64_t>(open_cases), "case"), title));
  };
  BudgetShortfall shortfall;
  const auto measure = [&](Testbed& testbed) {
    shortfall =
        measure_sets(testbed, writer.get(),
                     {resumed.finished, earlier_fits(control, writer.get(), options),
                      options.choose, after_set, options.advisor.training_fits, before_set});
  };
  session.measure(measure, keep_environment);
  std::string last_error;
  session.guarded([&] {
    keep_environment();
    if (writer) writer->complete(options.advisor, shortfall.unstarted_cases == 0);
    // No rank reports success before the result is on disk.
    last_error = control.broadcast(writer ? writer->last_error() : "");
  });
  if (!writer && !last_error.empty() && !options.local_launch) throw BackendError(last_error);
  if (!writer) return last_error.empty() ? ExitCode::kOk : ExitCode::kRunFailed;
  if (const auto code = print_conclusion(*writer, options)) {
    session.disconnect();
    warn_if_incomplete(writer->snapshot(), config, shortfall, is_resumable);
    if (options.afterwards && writer->saved())
      options.afterwards(writer->file("result"), options.format);
    return *code;
  }
  session.shutdown().fail({.message = "cannot write to standard output"});
}

}  // namespace mergewise
