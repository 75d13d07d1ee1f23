// SPDX-License-Identifier: Apache-2.0
// `mergewise describe MODEL` prints a model's layers, tensors and times, as a table, as JSON or as
// a model file.
#include "bench/cli/commands.hpp"
#include "bench/cli/options/model_options.hpp"
#include "bench/config/choices.hpp"
#include "bench/config/file_kind.hpp"
#include "bench/core/standard_output.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/describe/describe.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/loaders/default_batch.hpp"
#include "bench/loaders/resolve_model.hpp"
#include "bench/loaders/unit_notes.hpp"
#include "bench/measure/layers/measure_layers.hpp"
#include "workloads/workload.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <memory>

namespace mergewise {
namespace {

struct DescribeArguments : ModelFlags {
  std::string model;

  std::string format = "table";
  bool measure = false;
  bool all = false;
};

bool is_file(const std::string& model) {
  const std::vector<std::string> ids = model_ids();
  if (std::ranges::contains(ids, as_id(model))) return false;
  if (shapes_file(model) || names_a_hugging_face_model(model)) return false;
  std::error_code ignored;
  return names_a_file(model) || std::filesystem::is_regular_file(model, ignored);
}

UserModel load(const DescribeArguments& arguments) {
  if (is_file(arguments.model)) return load_user_model(arguments.model);
  const WorkloadConfig named =
      with_default_batch({.model = arguments.model,
                          .batch = arguments.batch,
                          .image_size = arguments.image_size,
                          .sequence_length = arguments.sequence_length,
                          .profile = {},
                          .file = {},
                          .lora = arguments.lora},
                         arguments.measure ? LayerDevice::kCpu : LayerDevice::kGpu);
  Model model = load_model(named);
  print_notes(accelerator_notes(arguments.accelerator));
  Workload workload = make_workload(
      model, named.batch, load_accelerator(arguments.accelerator, accelerators_directory()),
      arguments.arithmetic);
  return {std::move(model), std::move(workload)};
}

ExitCode describe(const DescribeArguments& arguments) {
  const bool needs_model = is_file(arguments.model) || shapes_file(arguments.model) ||
                           arguments.measure || arguments.format == "yaml" ||
                           std::ranges::contains(model_ids(), as_id(arguments.model));
  if (!needs_model && print_listed(arguments.model, arguments.format)) return ExitCode::kOk;
  UserModel user_model = load(arguments);
  if (arguments.grad_dtype) set_grad_dtype(user_model.workload, *arguments.grad_dtype);
  if (arguments.measure) {
    print_layer_measurement(user_model.workload, arguments.format);
  } else if (arguments.format == "json") {
    fmt::print(standard_output(), "{}", describe_json(user_model));
  } else if (arguments.format == "yaml") {
    fmt::print("{}", user_model_yaml(user_model));
  } else {
    // Piped output lists every layer, so that it can be searched with grep.
    fmt::print("{}",
               fit_to_terminal(describe_table(user_model, arguments.all || !terminal_columns())));
  }
  return ExitCode::kOk;
}

}  // namespace

void add_describe_command(CLI::App& app, Action& action) {
  auto* command = app.add_subcommand(
      "describe",
      "Show a model's layers, shapes, multiply-accumulates and times, or print it as a model file");

  const auto arguments = std::make_shared<DescribeArguments>();
  command->add_option("MODEL", arguments->model, kModelHelp)->required();
  arguments->accelerator = "v100";
  add_model_flags(*command, *arguments,
                  "GPU whose layer times are modeled, see `mergewise list gpus` (default: v100)");
  command
      ->add_option("--format", arguments->format,
                   "Output format; yaml is a model file that a config can use")
      ->check(CLI::IsMember({"table", "json", "yaml"}))
      ->capture_default_str();
  add_json_flag(*command, arguments->format);
  command->add_flag("--all", arguments->all,
                    "Show the layers of every repeated block, as in a pipe");
  command->add_flag("--measure", arguments->measure,
                    "Time each layer's GEMMs and memory passes on this machine, and compare them "
                    "with its GEMM and copy rates");
  command->callback([&action, arguments, command] {
    // A file has its own sizes and times, which these cannot change.
    for (const char* flag :
         {"--image-size", "--sequence-length", "--batch", "--gpu", "--lora", "--arithmetic"}) {
      const CLI::Option* option = command->get_option(flag);
      if (is_file(arguments->model) && option->count() > 0) {
        throw CLI::ValidationError(
            option->get_name(), "applies to built-in models only; " + arguments->model +
                                    " is a model file with fixed sizes and times, so leave it out");
      }
    }
    if (arguments->measure && arguments->format == "yaml") {
      throw CLI::ValidationError("--measure", "prints a table or json, not yaml");
    }
    action = [arguments] { return describe(*arguments); };
  });
}

}  // namespace mergewise
