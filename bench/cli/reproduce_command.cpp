// SPDX-License-Identifier: Apache-2.0
// `mergewise reproduce` recomputes results of published papers, and compares them with the
// published values.
#include "bench/cli/commands.hpp"
#include "bench/cli/options/report_option.hpp"
#include "bench/config/node.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/papers/paper_config.hpp"
#include "bench/result/output_checks.hpp"
#include "bench/result/report_page.hpp"
#include "bench/result/result.hpp"
#include "bench/result/result_directory.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <memory>

namespace mergewise {
namespace {

constexpr const char* kAll = "all";

struct ReproduceArguments {
  std::string paper;
  std::string reference;
  std::string out;
  std::string format = "table";
  std::string job_profile;
  bool report = true;
  bool tables = false;
};

std::vector<std::string> chosen_papers(const std::string& paper) {
  if (paper == kAll) return paper_ids();
  std::vector<std::string> choices = paper_ids();
  if (std::ranges::contains(choices, paper)) return {paper};
  choices.emplace_back(kAll);
  throw InputError(unknown_name("paper", paper, choices));
}

void check_spares_reference(const std::filesystem::path& out,
                            const std::filesystem::path& reference) {
  for (const char* directory : {"published", "traces"}) {
    std::error_code missing;
    check_not_input(out, "--out",
                    {std::filesystem::directory_iterator(reference / directory, missing),
                     std::filesystem::directory_iterator()});
  }
  for (const char* file : kDdlBenchmarksFiles) check_not_input(out, "--out", {reference / file});
}

// Returns the JSON file to write, or an empty path if the results are only printed.
std::filesystem::path reproduction_file(const ReproduceArguments& arguments) {
  const bool named = !arguments.out.empty();
  if (!named && (!arguments.report || !arguments.job_profile.empty())) return {};
  const std::filesystem::path out = named ? arguments.out : "out/reproduce/";
  if (out.has_filename()) return out;
  try {
    prepare_output_directory(out);
  } catch (const InputError& error) {
    if (named) throw;
    print_notes({std::string("no report: ") + error.what()});
    return {};
  }
  return out / "result.json";
}

// Only a file that the user has named is overwritten. In a directory, a different older result is
// renamed with a timestamp.
void write_reproduction(const std::filesystem::path& file, const std::string& text, bool named) {
  if (!named && std::filesystem::is_regular_file(file) && read_file(file, kDataLimits) != text) {
    back_up_with_timestamp({file, report_file(file)});
    std::filesystem::remove(report_file(file));
  }
  write_file(file, text);
}

void print_reproductions(const std::vector<Reproduction>& papers, bool tables) {
  fmt::print("{}", claims_text(papers));
  const std::string legend = fmt::format(
      "\nOur figures are predictions, so a miss speaks against our model and not against the "
      "paper. A speed-up is reproduced if its gain, the speed-up less 1, is within {:.0f} % of the "
      "paper's, and any other figure within {:.0f} %. \"Does not hold\" means that the paper's own "
      "model contradicts the claim. Where an input is fitted to the authors' results, agreement is "
      "no independent proof.\n",
      100 * kGainReproducedWithin, 100 * kReproducedWithin);
  fmt::print("{}", wrap_lines(legend, output_columns()));
  if (tables) {
    for (const Reproduction& paper : papers) fmt::print("\n\n{}", text_of(paper));
    return;
  }
  std::string text;
  for (const Reproduction& paper : papers) {
    for (const std::string& part : paper.not_run) text += "Not run: " + part + "\n";
  }
  text +=
      "--tables also prints the other tables, the assumptions and the causes of the differences.\n";
  fmt::print("{}", wrap_lines(text, output_columns()));
}

ExitCode write_job_profile(const std::vector<Reproduction>& papers, const std::string& file) {
  check_output_file(file, "--profile-out");
  if (papers.size() != 1 || !papers[0].job)
    throw InputError(
        "--profile-out writes the job of one paper, expected mg_wfbp, omgs or mergecomp");
  nlohmann::json document = to_json(*papers[0].job);
  std::vector<std::string> tensors;
  for (const nlohmann::json& tensor : document["tensors"]) tensors.push_back(tensor.dump());
  document.erase("tensors");
  std::string text = "{\n";
  for (const auto& [key, value] : document.items())
    text += fmt::format(" \"{}\": {},\n", key, value.dump());
  write_file(file, text + " \"tensors\": [\n  " + join(tensors, ",\n  ") + "\n ]\n}\n");
  fmt::print("Profile: {}\n", file);
  return ExitCode::kOk;
}

ExitCode reproduce_papers(const ReproduceArguments& arguments) {
  const std::vector<std::string> ids = chosen_papers(arguments.paper);
  const std::filesystem::path file = reproduction_file(arguments);
  check_output_file(file, "--out");
  PaperInputs inputs{
      configs_directory() / "papers", clusters_directory(), accelerators_directory(), {}};
  if (!arguments.reference.empty()) inputs.reference = arguments.reference;
  if (!arguments.reference.empty()) check_spares_reference(file, arguments.reference);
  std::vector<Reproduction> papers;
  for (const std::string& id : ids) {
    papers.push_back(reproduce(id, inputs));
  }
  if (!arguments.job_profile.empty()) return write_job_profile(papers, arguments.job_profile);
  const nlohmann::json document = to_json(papers);
  if (!file.empty()) write_reproduction(file, document.dump(1) + "\n", file == arguments.out);
  if (arguments.format == "json") {
    fmt::print("{}\n", document.dump(1));
  } else {
    print_reproductions(papers, arguments.tables);
  }
  // /dev/stdout is a link, which leads to a file when the output is redirected.
  if (arguments.report && is_regular_file(std::filesystem::symlink_status(file)))
    write_report_page(file, arguments.format);
  if (arguments.paper == kAll || papers.front().not_run.empty()) return ExitCode::kOk;
  throw InputError(papers.front().not_run.front());
}

}  // namespace

void add_reproduce_command(CLI::App& app, Action& action) {
  auto* command = app.add_subcommand(
      "reproduce",
      "Recompute results of published papers and compare them with the published values");
  const auto arguments = std::make_shared<ReproduceArguments>();
  command->add_option("paper", arguments->paper, fmt::format("{} or {}", join(paper_ids()), kAll))
      ->required();
  command
      ->add_option(
          "--reference", arguments->reference,
          "Published measurements: a clone of https://github.com/HKBU-HPML/ddl-benchmarks, or a "
          "directory with published/*.csv and traces/*.json")
      ->envname("MERGEWISE_REFERENCE");
  command->add_option(
      "-o,--out,--output", arguments->out,
      "DIRECTORY/ for result.json and report.html (default: out/reproduce/), or a JSON file");
  command->add_flag(
      "--tables", arguments->tables,
      "Also print the other tables, the assumptions and the causes of the differences");
  command
      ->add_option("--profile-out", arguments->job_profile,
                   "Only write the profile of the paper's job, as the config of that name pins it")
      ->excludes("--out");
  add_report_option(*command, arguments->report);
  add_format_option(*command, arguments->format);
  command->callback(
      [&action, arguments] { action = [arguments] { return reproduce_papers(*arguments); }; });
}

}  // namespace mergewise
