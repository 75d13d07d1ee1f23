// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/options/device_option.hpp"

#include "bench/cli/commands.hpp"
#include "bench/core/device_kind.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/launch/launcher.hpp"
#include "bench/loaders/device_rules.hpp"
#include "bench/runtime/backend/gpu_probe.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

namespace mergewise {

void add_device_option(CLI::App& command, std::string& device, const std::string& help) {
  command.add_option("--device", device, help)
      ->transform([](const std::string& word) { return word == "gpu" ? "cuda" : word; })
      ->check(CLI::IsMember(device_ids()))
      ->capture_default_str();
}

void note_unused_gpus(DeviceKind device, const RankIdentity& identity) {
  if (is_gpu(device) || identity.rank != 0 || local_launch()) return;
  if (const int gpus = count_usable_gpus(); gpus > 0) {
    print_notes({fmt::format(
        "this measures CPUs with Gloo, although this host has {}: --device cuda measures GPUs",
        counted(gpus, "GPU"))});
  }
}

}  // namespace mergewise
