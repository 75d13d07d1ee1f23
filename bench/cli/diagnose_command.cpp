// SPDX-License-Identifier: Apache-2.0
// `mergewise diagnose` reads profiler traces or a result, and explains how much time communication
// costs, why, and what would help.
#include "bench/cli/commands.hpp"
#include "bench/cli/help/diagnose_footer.hpp"
#include "bench/cli/options/report_option.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/result/output_checks.hpp"
#include "bench/result/report_page.hpp"
#include "bench/result/result.hpp"
#include "bench/result/result_directory.hpp"
#include "bench/result/result_reader.hpp"
#include "bench/tools/advice/stored/stored_result.hpp"
#include "bench/tools/traces/diagnosis/diagnose_arguments.hpp"
#include "bench/tools/traces/diagnosis/trace_diagnosis.hpp"
#include "bench/tools/traces/run/trace_files.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <memory>

namespace mergewise {
namespace {

void check_diagnose_outputs(const DiagnoseArguments& arguments,
                            const std::vector<std::filesystem::path>& inputs) {
  check_not_input(std::filesystem::path(arguments.out) / "diagnosis.json", "--out:", inputs);
  check_not_input(arguments.profile_out, "--profile-out", inputs);
}

void write_traced_profile(const TraceDiagnosis& diagnosis, const std::string& file) {
  const Profile& profile = profile_of(diagnosis);
  write_file(file, to_json(profile).dump(1) + "\n");
  if (profile.all_reduce) return;
  print_notes(
      {"the profile has no cost of an all-reduce, since the trace does not show it: "
       "`simulate` takes it from a cluster, and `plan` needs the key all_reduce"});
}

void replace_report(const std::filesystem::path& file, const DiagnoseArguments& arguments) {
  // Remove the report of an earlier diagnosis, so that it is not mistaken for this one's.
  keep_foreign_file(report_file(file));
  std::error_code failed;
  std::filesystem::remove(report_file(file), failed);
  if (arguments.report) write_report_page(file, arguments.format);
}

void reject_nsight_options(const DiagnoseArguments& given) {
  if (given.step.empty() && given.world_size == 0) return;
  throw InputError("--step and --world-size are for profiles of Nsight Systems: leave them out");
}

ExitCode diagnose_trace_files(const DiagnoseArguments& arguments) {
  const std::vector<std::filesystem::path> paths(arguments.files.begin(), arguments.files.end());
  // The outputs are checked before a minute of reading, and again for the files of directories.
  check_diagnose_outputs(arguments, paths);
  std::optional<Cluster> cluster;
  if (!arguments.cluster.empty()) {
    check_diagnose_outputs(arguments, {arguments.cluster});
    cluster = load_cluster(arguments.cluster, clusters_directory());
  }
  prepare_output_directory(arguments.out);
  check_output_file(arguments.profile_out, "--profile-out");
  const TraceDiagnosis diagnosis =
      diagnose_traces(read_traced_run(paths), std::move(cluster), arguments.framework);
  reject_nsight_options(arguments);
  check_diagnose_outputs(arguments, diagnosis.run.files);
  if (!arguments.profile_out.empty()) write_traced_profile(diagnosis, arguments.profile_out);
  const std::string document = trace_diagnosis_document(diagnosis).dump() + "\n";
  const std::filesystem::path file = std::filesystem::path(arguments.out) / "diagnosis.json";
  keep_foreign_file(file);
  write_file(file, document);
  print_notes(diagnosis.run.notes);
  fmt::print("{}", arguments.format == "json" ? document : trace_diagnosis_text(diagnosis));
  replace_report(file, arguments);
  return ExitCode::kOk;
}

ExitCode diagnose_result_file(const std::filesystem::path& result,
                              const DiagnoseArguments& arguments) {
  if (arguments.files.size() > 1 || !arguments.profile_out.empty() || !arguments.cluster.empty()) {
    throw InputError(fmt::format(
        "{} is a result and not a trace: give it alone, and without --profile-out or --cluster",
        result.string()));
  }
  reject_nsight_options(arguments);
  const auto print = [&](const DiagnosedResult& found) {
    fmt::print("{}", arguments.format == "json" ? found.diagnosis->dump() + "\n" : found.text);
  };
  if (arguments.only_advice) {
    print(stored_advice(result, arguments.framework));
    return ExitCode::kOk;
  }
  const std::filesystem::path copy = std::filesystem::path(arguments.out) / "diagnosed.json";
  check_not_input(copy, "--out:", {result});
  const DiagnosedResult found = diagnose_result(result, arguments.framework);
  prepare_output_directory(arguments.out);
  keep_foreign_file(copy);
  write_file(copy, found.result->dump() + "\n");
  print(found);
  replace_report(copy, arguments);
  return ExitCode::kOk;
}

ExitCode diagnose_files(const DiagnoseArguments& arguments) {
  for (const std::string& file : arguments.files) {
    if (const auto result = as_result_file(file)) return diagnose_result_file(*result, arguments);
  }
  if (arguments.only_advice) {
    throw InputError("--advice: " + arguments.files[0] +
                     " is no result, expected the result.json of `run` or `simulate`");
  }
  try {
    return diagnose_trace_files(arguments);
  } catch (const NsightProfileError&) {
    exec_report_command(nsight_command(arguments), python_command_directories());
  }
}

}  // namespace

void add_diagnose_command(CLI::App& app, Action& action) {
  auto* command = app.add_subcommand("diagnose",
                                     "Find out from profiler traces or a result what communication "
                                     "costs, why, and what would help");
  const auto arguments = std::make_shared<DiagnoseArguments>();
  command
      ->add_option(
          "FILE", arguments->files,
          "Traces of the ranks of one run: .json or .json.gz files, a directory of them, "
          "or a merged file; .sqlite or .nsys-rep files of Nsight Systems; or one result.json")
      ->required();
  command
      ->add_option("-o,--out,--output", arguments->out, "Directory for diagnosis.json and its page")
      ->capture_default_str();
  command->add_option("--profile-out", arguments->profile_out,
                      "Write a profile of the traced model and link, for `plan` and `simulate`");
  command->add_option("--cluster", arguments->cluster,
                      "Compare the bandwidths with a cluster: the file of `import nccl-tests`, or "
                      "one of `mergewise list clusters`");
  command->add_option("--step", arguments->step,
                      "For Nsight Systems: the name of a step's NVTX range, or a pattern with *");
  command
      ->add_option("--world-size", arguments->world_size,
                   "For Nsight Systems: the number of ranks of the whole job")
      ->check(CLI::Range(1, 1'000'000));
  command->add_flag("--advice", arguments->only_advice,
                    "Print only the advice of a result, and write no file");
  add_framework_option(*command, arguments->framework);
  add_report_option(*command, arguments->report);
  add_format_option(*command, arguments->format);
  command->footer(kDiagnoseFooter);
  command->callback(
      [&action, arguments] { action = [arguments] { return diagnose_files(*arguments); }; });
}

}  // namespace mergewise
