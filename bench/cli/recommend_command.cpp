// SPDX-License-Identifier: Apache-2.0
// `mergewise recommend` calibrates these ranks, predicts every strategy, replays the best ones, and
// says whether and how to bucket the gradients.
#include "bench/cli/commands.hpp"
#include "bench/cli/options/compressor_option.hpp"
#include "bench/cli/options/device_option.hpp"
#include "bench/cli/options/link_option.hpp"
#include "bench/cli/options/machine_facts.hpp"
#include "bench/cli/options/model_options.hpp"
#include "bench/cli/options/rank_options.hpp"
#include "bench/cli/options/report_option.hpp"
#include "bench/cli/plan/plan_document.hpp"
#include "bench/cli/run/run_advisor.hpp"
#include "bench/core/standard_output.hpp"
#include "bench/core/terminal.hpp"
#include "bench/distributed/launch/fingerprint.hpp"
#include "bench/distributed/launch/launcher.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/device_rules.hpp"
#include "bench/loaders/unit_notes.hpp"
#include "bench/measure/session/result_text.hpp"
#include "bench/measure/session/run_session.hpp"
#include "bench/plan/deferral.hpp"
#include "bench/result/output_checks.hpp"
#include "bench/result/untimed.hpp"
#include "bench/runtime/backend/backend.hpp"
#include "bench/strategies/registry.hpp"
#include "bench/tools/advice/advice_files.hpp"
#include "bench/tools/advice/advice_text.hpp"
#include "bench/tools/plan_export/export_ddp.hpp"
#include "bench/tools/recommend/best_cases.hpp"
#include "bench/tools/recommend/recommendation.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <memory>

namespace mergewise {
namespace {

constexpr std::size_t kShortlist = 3;

struct RecommendArguments {
  ModelOptions model;
  std::string device = "cpu";
  std::string link;
  std::vector<std::string> compressors;
  RankArguments rank;
  std::string budget = "120s";
  std::string out = "out/recommend";
  std::uint64_t seed = 1;
  std::string format = "table";
  std::optional<Framework> framework;
  bool report = true;
  bool verbose = false;
};

RunRequest recommend_request(const RecommendArguments& arguments, Nanoseconds timeout_ns) {
  const DeviceKind device = device_kind(arguments.device);
  const std::optional<WorkloadConfig> workload = workload_on(device, arguments.model);
  if (!workload) {
    throw InputError(
        "recommend needs a model: name it with --model (see `mergewise list models`), or give its "
        "file with --file");
  }
  RunRequest request = measuring_request(arguments.model, {*workload}, device, arguments.link);
  request.name = kRecommendationName;
  for (const std::string& id : strategy_ids()) {
    // No call gives DDP the plan of `priority`, and `defer_updates` takes no compressor.
    const bool defers = id == kDeferredGatherStrategy && arguments.compressors.empty();
    if (make_strategy(id)->replayable() && (defers || !extends_robust(id)))
      request.strategies.push_back({id, {}});
  }
  if (is_gpu(arguments.device)) use_nccl_defaults(request.strategies);
  request.flags.ranks = arguments.rank.ranks;
  if (!arguments.compressors.empty())
    request.compressors = parse_compressors(arguments.compressors);

  // All strategies get the same number of iterations, and none stops early at a narrow confidence
  // interval. Their blocks are interleaved, so a machine that slows down affects all of them
  // equally.
  request.iterations.max = 100;
  request.iterations.target = 1e-9;
  request.budget_ns = parse_duration(arguments.budget);
  request.deadline_ns = timeout_ns;
  request.seed = arguments.seed;
  return request;
}

RunSettings recommend_settings(const RunRequest& request, const RankIdentity& identity) {
  const LoadedWorkload loaded =
      load_workload(request.workloads.front(), accelerator_of(request), request.grad_dtype);
  const DType dtype = loaded.workload.grad_dtype;
  const WorkloadFacts facts{
      .grad_dtype = dtype,
      .compressors = compressors_for(dtype, request.compressors, false, "--compressor")};
  const RunConfig config = resolve_config(request, machine_facts(request, identity), facts).config;
  if (config.most_running_ranks() < 2) {
    throw InputError("a single rank sends nothing, so there is nothing to bucket: start 2 or more");
  }
  check_workload(config, loaded);
  if (request.flags.arithmetic) check_arithmetic_flag(config);
  check_backend(config);
  return {config, {loaded}};
}

void write_advice(const Result& result, const Recommendation& found,
                  const RecommendationFiles& files) {
  back_up_with_timestamp({files.plan, files.profile});  // A training job may use them.
  for (auto [key, profile] : result.profiles) {
    profile.batch = result.cases.front().job.batch;
    write_file(files.profile, to_json(profile).dump(2) + "\n");
  }
  if (found.advised) {
    const CaseRecord& best = *found.advised;
    const Profile& profile = result.profiles.at(best.set.profile);
    const PlannedCase planned{best.planned.plan, best.choice.options,
                              predict(TimeModel(profile), best.planned.plan),
                              best.predicted.optimal_ns, best.predicted.bound_ns};
    const nlohmann::json document = plan_document(planned, profile);
    write_file(files.plan, document.dump(2) + "\n");
  }
}

void add_to_result(Result result, const nlohmann::json& advice, const RecommendationFiles& files) {
  *result.recommendation = advice;
  write_result(files.result, result);
}

std::string table_output(const Result& result, const Recommendation& found,
                         const RecommendationFiles& files, const ResultWriter& writer,
                         bool verbose) {
  Screen screen = recommendation_screen(result);
  screen.paths.files = plan_line(found, files) + writer.files_text();
  if (why_untimed(found.flags)) {
    screen.advice = {.sentence = "none, and no plan. Start one rank for each real GPU."};
  } else if (!verbose) {
    screen.advice = screen_advice(*result.advice);
  }
  if (verbose) {
    const std::string advice = advice_text(with_plan_paths(*result.advice, files.result)) +
                               fit_to_terminal(plan_uses_text(found, files));
    return screen_text(screen, result_details(result, advice, ""));
  }
  if (writer.saved()) screen.paths.long_form = report_argument(files.result);
  return screen_text(screen);
}

ExitCode conclude(const ResultWriter& writer, const RunConfig& config,
                  const SessionOptions& options) {
  const Result result = writer.snapshot();
  const RecommendationFiles files{writer.file("plan"), writer.file("profile"),
                                  writer.file("result")};
  Recommendation found =
      recommend(result.cases, result.verdict, options.local_launch, advised_case(*result.advice));
  if (found.advised) {
    found.undecided =
        result.advice->value("/settings/0/advised"_json_pointer, nlohmann::json()).is_null();
    found.caps =
        caps_for_ddp(found.advised->planned.plan, result.profiles.at(found.advised->set.profile));
  }
  nlohmann::json advice = recommendation_json(found, files);
  advice["device"] = name_of(config.device);
  advice["collective"] = collective_library(config.device);
  const bool timed = !why_untimed(found.flags);
  try {
    writer.check_saved();
    if (timed && (has_measurements(result.cases) || !std::filesystem::exists(files.profile))) {
      write_advice(result, found, files);
    }
    if (timed && writer.saved()) add_to_result(result, advice, files);
  } catch (const BackendError&) {
    fmt::print(options.format == "json" ? stderr : stdout, "{}",
               screen_text(recommendation_screen(result)));
    throw;
  }
  if (options.format == "json") {
    fmt::print(standard_output(), "{}\n", advice.dump(2));
  } else {
    fmt::print("{}", table_output(result, found, files, writer, options.verbose));
  }
  return exit_code_of(result.cases);
}

ExitCode recommend_here(const RecommendArguments& arguments) {
  const NetworkOptions network =
      network_of(arguments.rank, RunConfig{}.deadline_ns, device_kind(arguments.device));
  const RankIdentity identity = identity_of(arguments.rank);
  check_slurm_job(arguments.rank, identity, !arguments.link.empty());
  const bool should_log = identity.rank == 0 && !local_launch();
  if (should_log) print_notes(accelerator_notes(arguments.model.accelerator));
  if (arguments.compressors.size() > 1 || names_all(arguments.compressors)) {
    throw InputError(
        "--compressor: recommend takes one compressor; `mergewise run` compares several");
  }
  const RunSettings settings =
      recommend_settings(recommend_request(arguments, network.timeout_ns), identity);
  const RunConfig& config = settings.config;
  check_outputs_are_not_inputs(arguments.out,
                               {"result.json", "trace.json", "plan.json", "profile.json"}, {},
                               config.workloads);
  note_unused_gpus(config.device, identity);
  if (is_alone(identity)) {
    prepare_output_directory(arguments.out);
    return launch_local_ranks(config.most_running_ranks());
  }
  SessionOptions options;
  options.out = arguments.out;
  options.format = arguments.format;
  options.verbose = arguments.verbose;
  options.local_launch = become_rank();
  options.advisor =
      run_advisor({.framework = arguments.framework, .one_compressor = true}, JobOwner::kUser);
  options.choose = std::bind_front(keep_best, kShortlist);
  options.conclude = [&](const ResultWriter& writer) { return conclude(writer, config, options); };
  if (arguments.report) {
    options.afterwards = [](const std::filesystem::path& result, const std::string& format) {
      write_report_page(result, format);
    };
  }
  const Rendezvous rendezvous = rendezvous_of(
      arguments.rank, identity, run_fingerprint("recommend", config, settings.workloads));
  return run_session(settings, identity, rendezvous, network, options);
}

}  // namespace

void add_recommend_command(CLI::App& app, Action& action) {
  auto* command = app.add_subcommand(
      "recommend",
      "Recommend buckets for a model on these ranks: calibrate, predict the strategies, then "
      "measure the best three, `optimal` and `robust` against PyTorch DDP's default and one "
      "all-reduce per tensor");
  const auto arguments = std::make_shared<RecommendArguments>();
  add_model_options(*command, arguments->model);
  add_accumulation_option(*command, arguments->model);
  add_device_option(
      *command, arguments->device,
      "Device to measure on: cpu with Gloo, or cuda with NCCL and one GPU for each rank");
  add_link_option(*command, arguments->link);
  add_compressor_option(*command, arguments->compressors, "Compressor that all plans use");
  command->add_option("--budget", arguments->budget, "Time limit, e.g. 60s or 10m")
      ->capture_default_str();
  command
      ->add_option("-o,--out,--output", arguments->out,
                   "Directory for plan.json, profile.json, result.json, trace.json and report.html")
      ->capture_default_str();
  command
      ->add_option("--seed", arguments->seed,
                   "Random seed for the order of measurements and for the confidence intervals")
      ->capture_default_str();
  add_framework_option(*command, arguments->framework);
  add_report_option(*command, arguments->report);
  add_format_option(*command, arguments->format);
  add_verbose_flag(*command, arguments->verbose);
  add_rank_options(
      *command, arguments->rank,
      fmt::format("Start this many local ranks (default: one for each GPU, or {} on CPUs)",
                  kDefaultRanks));
  command->footer(
      "Prints the measured plans and the code for the advised one. Every verdict exits with 0.");
  command->callback(
      [&action, arguments] { action = [arguments] { return recommend_here(*arguments); }; });
}

}  // namespace mergewise
