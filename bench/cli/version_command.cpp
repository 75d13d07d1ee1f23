// SPDX-License-Identifier: Apache-2.0
// `mergewise version` prints what a bug report or a cluster's administrator needs to know about
// this build.
#include "bench/cli/commands.hpp"
#include "bench/core/standard_output.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/core/version.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/result/environment.hpp"
#include "bench/result/git_revision.hpp"
#include "bench/runtime/backend/cuda_build.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <memory>

namespace mergewise {
namespace {

constexpr const char* kOneTarget =
    "This build is for one GPU target. Older GPUs cannot run it, and its PTX needs a driver as new "
    "as its CUDA.\n";

// The demo builds the binary without its module for GPUs.
bool lacks_gpu_module(const CudaBuild& cuda) {
  return cuda.gpu_module && !std::filesystem::exists(modules_directory() / "mergewise_gpu.so");
}

std::string version_text(const CudaBuild& cuda) {
  const GitRevision& git = git_revision();
  std::string text = fmt::format("mergewise {}\nCommit:  {}{}\n", MERGEWISE_VERSION,
                                 git.revision.empty() ? "unknown" : git.revision,
                                 git.dirty ? ", with uncommitted changes" : "");
  if (cuda.version.empty()) return text + "CUDA:    none; this build measures only CPUs\n";
  if (lacks_gpu_module(cuda)) {
    return text + fmt::format(
                      "CUDA:    {}, but the module for GPUs is missing: run `ci/build.sh release "
                      "mergewise`\n",
                      cuda.version);
  }
  return text + fmt::format("CUDA:    {}{}\nTargets: {}\n{}", cuda.version,
                            cuda.gpu_module ? "" : ", but without NCCL, so only for the hook",
                            join(cuda.targets, " "), cuda.has_one_target() ? kOneTarget : "");
}

nlohmann::json version_json(const CudaBuild& cuda) {
  nlohmann::json document = describe_program().at("mergewise");
  document["cuda"] = nullptr;
  if (!cuda.version.empty()) {
    document["cuda"] = {{"version", cuda.version},
                        {"targets", cuda.targets},
                        {"gpu_module", cuda.gpu_module && !lacks_gpu_module(cuda)}};
  }
  return document;
}

}  // namespace

void add_version_command(CLI::App& app, Action& action) {
  auto* command = app.add_subcommand(
      "version", "Print the version, the commit, and the CUDA version and targets of this build");
  const auto format = std::make_shared<std::string>("table");
  add_format_option(*command, *format);
  command->callback([&action, format] {
    action = [format] {
      const CudaBuild cuda = cuda_build();
      fmt::print(standard_output(), "{}",
                 *format == "json" ? version_json(cuda).dump(2) + "\n"
                                   : fit_to_terminal(version_text(cuda)));
      return ExitCode::kOk;
    };
  });
}

}  // namespace mergewise
