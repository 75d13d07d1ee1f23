// SPDX-License-Identifier: Apache-2.0
// `mergewise calibrate` measures the costs of collectives, copies, compressors and layers on these
// ranks, and writes a profile that strategies can plan from.
#include "bench/cli/commands.hpp"
#include "bench/cli/options/compressor_option.hpp"
#include "bench/cli/options/device_option.hpp"
#include "bench/cli/options/link_option.hpp"
#include "bench/cli/options/machine_facts.hpp"
#include "bench/cli/options/model_options.hpp"
#include "bench/cli/options/rank_options.hpp"
#include "bench/config/run_config.hpp"
#include "bench/core/quantity.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/launch/fingerprint.hpp"
#include "bench/distributed/launch/launcher.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/load_workloads.hpp"
#include "bench/loaders/unit_notes.hpp"
#include "bench/measure/session/calibration_session.hpp"
#include "bench/result/output_checks.hpp"
#include "bench/runtime/backend/backend.hpp"
#include "bench/runtime/backend/gpu_variables.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <set>

namespace mergewise {
namespace {

constexpr Bytes kLargest = Bytes{1} << 34;

struct CalibrateArguments {
  ModelOptions model;
  RankArguments rank;
  std::string out = "out/calibrate/profile.json";
  std::string largest = "256MiB";
  std::string budget = "60s";
  std::string device = "cpu";
  std::string link;
  std::string buffers = "slice";
  std::vector<std::string> collectives{"all_reduce", "all_gather", "reduce_scatter"};
  std::vector<std::string> variants;
  std::vector<std::string> compressors;
  std::uint64_t seed = 1;
  std::string format = "table";
  bool verbose = false;
};

// Parses a size such as "256MiB" or "4096", and rounds it down to a multiple of 4 bytes.
Bytes parse_bytes(const std::string& text) {
  try {
    const double bytes = parse_quantity(text, KeyUnit::kBytes).value_or(0);
    if (bytes >= 4 && bytes <= static_cast<double>(kLargest))
      return static_cast<Bytes>(bytes) / 4 * 4;
  } catch (const InputError& error) {
    throw InputError(fmt::format("--largest: {}", error.what()));
  }
  throw InputError(fmt::format(
      "--largest {}: expected a size of 4 bytes to 16GiB, such as 256MiB (B, KiB, MiB, GiB, KB, MB "
      "or GB)",
      excerpt(text)));
}

// Returns nullopt if no model was given, in which case no layers are measured.
std::optional<Workload> load_chosen_model(const ModelOptions& model, DeviceKind device) {
  const auto config = workload_on(device, model);
  if (!config) return std::nullopt;
  const std::string accelerator = model.accelerator.empty() ? "v100" : model.accelerator;
  return load_workload(*config, accelerator, model.grad_dtype).workload;
}

// A profile has one cost for each id.
std::vector<ChoiceConfig> compressors_of(const std::vector<std::string>& texts, DType dtype) {
  std::vector<ChoiceConfig> compressors = parse_compressors(texts);
  std::set<std::string> ids;
  for (const ChoiceConfig& compressor : compressors) {
    if (compressor.id == "none") {
      throw InputError("--compressor none: sending gradients as they are costs nothing to measure");
    }
    if (ids.insert(compressor.id).second) continue;
    throw InputError(
        fmt::format("--compressor {0}: a profile has one cost for each compressor, but '{0}' is "
                    "given with several options; calibrate them into profiles of their own",
                    compressor.id));
  }
  return compressors_for(dtype, compressors, names_all(texts), "--compressor");
}

// Only a profile uses the other variants, and without them a cluster file reaches larger sizes.
std::vector<std::string> variants_of(const CalibrateArguments& arguments,
                                     const CalibrationRequest& request) {
  if (!arguments.variants.empty()) return arguments.variants;
  if (request.workload) return cost_variant_names();
  return {name_of(CostVariant::kBackToBack)};
}

CalibrationRequest request_of(const CalibrateArguments& arguments) {
  CalibrationRequest request;
  request.workload = load_chosen_model(arguments.model, device_kind(arguments.device));
  // With --accelerator the layer times are modeled. Without it they are measured with real GEMMs.
  request.measure_layers =
      request.workload && arguments.model.accelerator.empty() && !request.workload->layers.empty();
  request.copies_in_profile = arguments.buffers == "copy";
  for (const std::string& name : arguments.collectives) {
    request.collectives.push_back(collective_from(name));
  }
  for (const std::string& name : variants_of(arguments, request)) {
    request.variants.push_back(cost_variant_from(name));
  }
  request.grad_dtype = arguments.model.grad_dtype.value_or(DType::kFloat32);
  if (request.workload) request.grad_dtype = request.workload->grad_dtype;
  request.compressors = compressors_of(arguments.compressors, request.grad_dtype);
  request.device = device_kind(arguments.device);
  request.link = parse_link(arguments.link);
  request.largest = parse_bytes(arguments.largest);
  request.budget_ns = parse_duration(arguments.budget);
  request.seed = arguments.seed;
  request.out = arguments.out;
  request.format = arguments.format;
  request.shows_fits = arguments.verbose;
  return request;
}

// The budget is left out, since all ranks use rank 0's.
ConfigFingerprint fingerprint_of(const CalibrateArguments& arguments,
                                 const CalibrationRequest& request) {
  ConfigFingerprint fingerprint = program_fingerprint("calibrate");
  if (request.workload)
    fingerprint["the model"] = abbreviate_value(model_fingerprint(*request.workload));
  fingerprint["the option --buffers"] = arguments.buffers;
  fingerprint["the option --collectives"] = join(arguments.collectives);
  fingerprint["the option --compressor"] = abbreviate_value(join(arguments.compressors));
  fingerprint["the option --device"] = name_of(request.device);
  fingerprint["the option --grad-dtype"] = name_of(request.grad_dtype);
  fingerprint["the option --largest"] = std::to_string(request.largest);
  if (request.link)
    fingerprint["the option --link"] = fmt::format("{},{}", request.link->a_us, request.link->gbps);
  fingerprint["the option --seed"] = std::to_string(request.seed);
  fingerprint["the option --variants"] = join(variants_of(arguments, request));
  fingerprint["the precision of the GEMMs"] = name_of(request.compute.precision);
  fingerprint["--host"] = name_of(request.compute.host.value_or(HostMode::kNone));
  fingerprint["the source of layer times"] = request.measure_layers ? "real GEMMs" : "given times";
  return fingerprint;
}

// The layer times and the overlapped costs must come from the GEMMs that `run cluster` executes.
RunConfig config_of_calibration(const CalibrateArguments& arguments,
                                const CalibrationRequest& calibration,
                                const RankIdentity& identity) {
  const bool overlaps = std::ranges::contains(calibration.variants, CostVariant::kBesideCompute);
  RunRequest request = measuring_request(arguments.model, {}, calibration.device, arguments.link);
  request.compute.mode =
      calibration.measure_layers || overlaps ? ComputeMode::kGemm : ComputeMode::kTimed;
  request.flags.ranks = arguments.rank.ranks;
  RunConfig config = resolve_config(request, machine_facts(request, identity)).config;
  if (request.flags.arithmetic) check_arithmetic_flag(config);
  return config;
}

ExitCode calibrate(const CalibrateArguments& arguments) {
  const DeviceKind device = device_kind(arguments.device);

  check_variables(device);
  check_device(device);
  CalibrationRequest request = request_of(arguments);
  const RankIdentity identity = identity_of(arguments.rank);
  check_slurm_job(arguments.rank, identity, request.link.has_value());
  const bool should_log = identity.rank == 0 && !local_launch();
  if (should_log) print_notes(accelerator_notes(arguments.model.accelerator));
  const NetworkOptions network = network_of(arguments.rank, NetworkOptions{}.timeout_ns, device);
  const std::filesystem::path directory = request.out.parent_path();
  if (identity.rank == 0) {
    prepare_output_directory(directory.empty() ? "." : directory);
    check_output_file(request.out, "--out");
    for (const auto& file : {request.out, record_file(request.out), cluster_file(request.out)}) {
      check_not_input(file, "--out",
                      {arguments.model.file, arguments.model.model, arguments.model.accelerator});
    }
  }
  note_unused_gpus(device, identity);
  const RunConfig config = config_of_calibration(arguments, request, identity);
  const int ranks = config.most_running_ranks();
  request.compute = config.compute;
  if (is_alone(identity) && ranks > 1) return launch_local_ranks(ranks);
  const bool local = become_rank();
  const Rendezvous rendezvous =
      rendezvous_of(arguments.rank, identity, fingerprint_of(arguments, request));
  return run_calibration(request, identity, rendezvous, network, local);
}

void add_measuring_options(CLI::App& command, CalibrateArguments& arguments) {
  command
      .add_option("--largest", arguments.largest,
                  "Largest message size; for an all-gather, the total gathered size")
      ->capture_default_str();
  command.add_option("--budget", arguments.budget, "Time limit, e.g. 60s or 10m")
      ->capture_default_str();
  add_device_option(command, arguments.device,
                    "Device to measure on, see `mergewise list devices`");
  add_link_option(command, arguments.link);
  command
      .add_option("--buffers", arguments.buffers,
                  "With copy, the profile includes the cost of packing buckets")
      ->check(CLI::IsMember({"slice", "copy"}))
      ->capture_default_str();
  command.add_option("--collectives", arguments.collectives, "Collectives to measure")
      ->delimiter(',')
      ->capture_default_str();
  command
      .add_option("--variants", arguments.variants,
                  "Conditions to measure under (beside_compute: overlapped with compute); plans "
                  "use the last one that was measured (default: "
                  "isolated,back_to_back,beside_compute with a model, else back_to_back)")
      ->delimiter(',');
  add_compressor_option(command, arguments.compressors,
                        "Also measure this compressor (may be repeated, or all)");
  command
      .add_option("--seed", arguments.seed,
                  "Random seed for the order of message sizes and for sampling")
      ->capture_default_str();
}

}  // namespace

void add_calibrate_command(CLI::App& app, Action& action) {
  auto* command = app.add_subcommand("calibrate",
                                     "Measure the cost of collectives, copies, compressors and a "
                                     "model's layers on these ranks, and write a profile");
  const auto arguments = std::make_shared<CalibrateArguments>();
  add_model_options(*command, arguments->model);
  command
      ->add_option("-o,--out,--output", arguments->out,
                   "NAME or NAME.json: the network for --cluster goes to NAME.cluster.yaml, the "
                   "measurements to NAME.calibration.json, and a model's profile to this file")
      ->capture_default_str();
  add_measuring_options(*command, *arguments);
  add_format_option(*command, arguments->format);
  command->add_flag("-v,--verbose", arguments->verbose, "Also print the fitted costs");
  add_rank_options(
      *command, arguments->rank,
      fmt::format("Start this many local ranks (default: one for each GPU, or {} on CPUs)",
                  kDefaultRanks));
  command->callback(
      [&action, arguments] { action = [arguments] { return calibrate(*arguments); }; });
}

}  // namespace mergewise
