// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/query_options.hpp"

#include "bench/cli/model_options.hpp"
#include "bench/core/error.hpp"

#include <CLI/CLI.hpp>

namespace mergewise {
namespace {

void add_node_options(CLI::App& command, SimulationQuery& query) {
  const CLI::Range rate(1e-6, 1e9);
  HardwareConfig& hardware = query.hardware;
  command.add_option("--nodes", query.nodes, "Number of nodes, instead of --ranks")
      ->delimiter(',')
      ->check(CLI::Range(1, 1 << 16));
  command.add_option("--gpus-per-node", hardware.gpus_per_node, "GPUs in each node")
      ->check(CLI::Range(1, 4096));
  command
      .add_option("--network-gbps", query.network_gbps,
                  "A node's network rate in Gbit/s, which its GPUs share")
      ->delimiter(',')
      ->check(rate);
  command
      .add_option(
          "--transport", hardware.transport,
          "Kind of network (default: the cluster's, else tcp below 100 Gbit/s and rdma from there)")
      ->check(CLI::IsMember({"tcp", "rdma"}));
  command
      .add_option("--network-latency-us", hardware.network_latency_us,
                  "Latency of one message (default: the cluster's, else the transport's)")
      ->check(CLI::Range(0.0, 1e9));
  command
      .add_option("--node-gbps", hardware.node_gbps,
                  "Achieved rate between a node's GPUs in Gbit/s (default: the cluster's, else the "
                  "link's usual one)")
      ->check(rate);
  command
      .add_option("--node-link", hardware.node_link,
                  "Link between a node's GPUs, where host is PCIe without peer-to-peer (default: "
                  "the cluster's, else the GPU's usual one)")
      ->check(CLI::IsMember({"nvlink", "pcie", "host"}));
}

}  // namespace

void add_query_options(CLI::App& command, SimulationQuery& query, const std::string& heading) {
  const std::string usual = command.option_defaults()->get_group();
  command.option_defaults()->group(heading);
  command.add_option("--model", query.models, kModelHelp)->delimiter(',');
  command
      .add_option("--cluster", query.clusters,
                  "One of `mergewise list clusters`, or a cluster file")
      ->delimiter(',');
  command.add_option("--ranks", query.ranks, "Number of GPUs")
      ->delimiter(',')
      ->check(CLI::Range(1, 1 << 16));
  command.add_option("--batch", query.batch, "Batch size per rank (default: 1)")
      ->check(CLI::Range(std::int64_t{1}, std::int64_t{1} << 20));
  command.add_option(
      "--accelerator,--gpu", query.accelerator,
      "One of `mergewise list gpus`, or an accelerator file (default: the cluster's, else v100)");
  add_node_options(command, query);
  command
      .add_option("--compute-ms", query.measured.compute_ms,
                  "Your measured step without communication, best under no_sync(); it scales the "
                  "layer times")
      ->check(CLI::Range(1e-3, 1e9));
  command
      .add_option("--step-ms", query.measured.step_ms,
                  "Your measured step without compression; it determines the rate of the network, "
                  "or of a single node's link")
      ->check(CLI::Range(1e-3, 1e9));
  command
      .add_option("--sequence-length", query.sequence_length,
                  "Tokens per input sequence (default: the model's own)")
      ->check(CLI::Range(1, 1 << 20));
  command
      .add_option("--image-size", query.image_size, "Side of an image (default: the model's own)")
      ->check(CLI::Range(1, 1 << 16));
  add_lora_option(command, query.lora);
  command.add_option("--accumulation", query.accumulation, "Micro-batches per step (default: 1)")
      ->check(CLI::Range(1, 1'000'000));
  add_arithmetic_option(command, query.arithmetic);
  add_grad_dtype_option(command, query.grad_dtype);
  add_memory_options(command, query.memory);
  command.option_defaults()->group(usual);
}

void check_file_or_query(const std::string& name, const std::string& file,
                         const SimulationQuery& query) {
  if (file.empty() != query.empty()) return;
  throw InputError(file.empty()
                       ? name +
                             " is required, or else --model with its hardware, as in --model gpt2 "
                             "--gpu a100 --gpus-per-node 8"
                       : "expected either " + name +
                             " or the flags for a model and its hardware, such as --ranks and "
                             "--grad-dtype: leave one out");
}

Options parse_strategy_options(const std::vector<std::string>& assignments) {
  Options options;
  for (const std::string& assignment : assignments) {
    const auto [name, value] = parse_assignment(assignment);
    if (name == "bucket_cap_mb" || name == "bucket_cap_mb_list") {
      options.set("caps", to_string(value));
    } else {
      options.set(name, value);
    }
  }
  return options;
}

}  // namespace mergewise
