// SPDX-License-Identifier: Apache-2.0
#include "bench/config/run_request.hpp"

#include "bench/config/choices.hpp"
#include "bench/config/config_keys.hpp"
#include "bench/config/config_readers.hpp"
#include "bench/config/grad_dtype.hpp"
#include "bench/core/device_kind.hpp"
#include "bench/core/enough_samples.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

using detail::positive_number;
using detail::read_compute;
using detail::read_link;
using detail::small_integer;
using detail::with_location;

constexpr std::size_t kMaxCases = 10'000;
constexpr std::int64_t kMaxIterations = 1'000'000;

Nanoseconds duration(const Node& node) {
  const std::string text = node.as_string();
  return with_location(node, "", [&] { return parse_duration(text); });
}

RunConfig::Nccl read_nccl(const Node& node, RunConfig::Nccl nccl = {}) {
  node.allow_keys(keys_inside("nccl"));
  const auto min = node.find("min_ctas");
  const auto max = node.find("max_ctas");
  if (min) nccl.min_ctas = small_integer(*min, 0, RunConfig::Nccl::kMostCtas);
  if (max) nccl.max_ctas = small_integer(*max, 0, RunConfig::Nccl::kMostCtas);
  if (nccl.max_ctas > 0 && nccl.max_ctas < nccl.min_ctas) {
    (max ? *max : *min)
        .fail(fmt::format("max_ctas ({}) is smaller than min_ctas ({}), expected at least as many",
                          nccl.max_ctas, nccl.min_ctas));
  }
  if (auto policy = node.find("cta_policy")) {
    nccl.cta_policy = mode_from<CtaPolicy>(*policy, "CTA policy");
  }
  if (auto registers = node.find("register_buffers")) nccl.register_buffers = registers->as_bool();
  if (auto uneven = node.find("uneven_shards")) {
    nccl.uneven_shards = mode_from<UnevenShards>(*uneven, "way of uneven shards");
  }
  if (auto merge = node.find("merge")) {
    nccl.merge = mode_from<MergeMode>(*merge, "way to merge");
  }
  return nccl;
}

// A group call sends each tensor from where it lies, and has no room to pad in.
RunConfig::Nccl settled(const Node& node, RunConfig::Nccl nccl) {
  if (nccl.merge != MergeMode::kGroupCall || nccl.uneven_shards != UnevenShards::kInPlace)
    return nccl;
  if (const auto named = node.find("uneven_shards"))
    named->fail("'merge: group_call' has no room to pad in: leave it or 'uneven_shards' out");
  nccl.uneven_shards = UnevenShards::kGrouped;
  return nccl;
}

std::vector<RunConfig::Nccl> read_nccl_sweep(const Node& node, const std::optional<Node>& own) {
  constexpr std::size_t kMaxSweepSettings =
      32;  // Each keeps a communicator and the gradients on the GPU.
  if (node.as_list().size() > kMaxSweepSettings) {
    node.fail(fmt::format("{} settings are given, expected at most {}; split the config",
                          node.as_list().size(), kMaxSweepSettings));
  }
  const RunConfig::Nccl base = own ? read_nccl(*own) : RunConfig::Nccl{};
  return detail::read_distinct(node, "setting", [&](const Node& entry) {
    RunConfig::Nccl setting = settled(entry, read_nccl(entry, base));
    if (setting == (own ? settled(*own, base) : base))
      entry.fail("this setting is that of 'nccl', which is measured anyway; leave it out");
    return setting;
  });
}

bool asks_for_enough_samples(const Node& iterations) {
  const auto max = iterations.is_map() ? iterations.find("max") : iterations;
  return max && max->is_scalar() && as_id(max->text()) == "enough";
}

RunConfig::Iterations read_iterations(const Node& node) {
  RunConfig::Iterations iterations;
  const auto samples = [&](const Node& max) {
    return asks_for_enough_samples(node) ? kEnoughRawSamples
                                         : small_integer(max, 1, kMaxIterations);
  };
  if (node.is_scalar()) {
    iterations.max = samples(node);
    iterations.block = std::min(iterations.block, iterations.max);
    return iterations;
  }
  node.allow_keys(keys_inside("iterations"));
  const auto block = node.find("block");
  const auto max = node.find("max");
  if (block) iterations.block = small_integer(*block, 1, kMaxIterations);
  if (max) iterations.max = samples(*max);
  if (iterations.max < iterations.block) {
    (max ? *max : *block)
        .fail(fmt::format("max ({}) is smaller than block ({}), expected at least one block",
                          iterations.max, iterations.block));
  }
  if (auto target = node.find("target")) {
    iterations.target = positive_number(*target, 1);
    if (iterations.target == 1) {
      target->fail(fmt::format("'{}' is not valid here, expected < 1", target->text()));
    }
  }
  return iterations;
}

std::vector<ChoiceConfig> named_or_none(const std::vector<ChoiceConfig>& compressors) {
  return compressors.empty() ? RunConfig().compressors : compressors;
}

// Reads the optional keys that control how the cases are run.
void read_settings(const Node& root, const std::filesystem::path& directory,
                   const ConfigVocabulary& vocabulary, RunRequest& request) {
  if (auto node = root.find("device")) {
    request.device = as_id(node->text()) == "gpu"
                         ? DeviceKind::kCuda
                         : device_kind(one_of(*node, "device", vocabulary.devices));
  }
  if (auto node = root.find("collective")) {
    request.collective = one_of(*node, "collective", vocabulary.collectives);
  }
  if (auto node = root.find("compute"))
    request.compute = read_compute(*node, directory, vocabulary);
  if (auto node = root.find("compute_on_gpus"))
    request.compute_on_gpus = read_compute(*node, directory, vocabulary);
  request.ratio_rule = detail::read_ratio_rule(root);
  if (auto node = root.find("link")) {
    request.networks = detail::read_networks(*node, directory, vocabulary);
    if (!request.networks) request.link = read_link(*node, request.ratio_rule);
    if (auto ranks = node->find("ranks"))
      request.ranks_of_one_gpu = small_integer(*ranks, 2, detail::kMaxRanks);
  }
  if (auto node = root.find("nccl")) request.nccl = settled(*node, read_nccl(*node));
  if (auto node = root.find("nccl_sweep")) {
    request.nccl_sweep = read_nccl_sweep(*node, root.find("nccl"));
  }
  if (auto node = root.find("accumulation")) {
    request.accumulation = small_integer(*node, 1, kMaxIterations);
  }
  if (auto node = root.find("grad_dtype")) request.grad_dtype = read_grad_dtype(*node);
  if (auto node = root.find("placement")) {
    request.placement = mode_from<Placement>(*node, "placement");
    request.names_placement = true;
  }
  if (auto node = root.find("buffers")) request.buffers = mode_from<BufferMode>(*node, "buffers");
  if (auto node = root.find("iterations")) {
    request.iterations = read_iterations(*node);
    request.takes_enough_samples = asks_for_enough_samples(*node);
  }
  if (auto node = root.find("search")) request.search = mode_from<SearchMode>(*node, "search");
  if (auto node = root.find("budget")) request.budget_ns = duration(*node);
  if (auto node = root.find("seed")) {
    request.seed = static_cast<std::uint64_t>(node->as_integer(0));
  }
  if (auto node = root.find("deadline")) request.deadline_ns = duration(*node);
  if (auto node = root.find("graphs")) request.graphs = node->as_bool();
  if (auto node = root.find("activity")) request.activity = node->as_bool();
  if (auto node = root.find("nvtx")) {
    request.nvtx = mode_from<RangeLevel>(*node, "NVTX level");
  }
}

}  // namespace

std::map<std::string, std::vector<ChoiceConfig>> detail::read_strategies_by_compressor(
    const Node& root, const std::filesystem::path& directory, const ConfigVocabulary& vocabulary,
    const std::vector<ChoiceConfig>& compressors) {
  std::map<std::string, std::vector<ChoiceConfig>> lists;
  const auto node = root.find("strategies_by_compressor");
  if (!node) return lists;
  std::vector<std::string> ids;
  for (const auto& [id, specs] : vocabulary.compressors) ids.push_back(id);
  for (const auto& [key, value] : node->as_map()) {
    const std::string id = one_of(key, "compressor", ids);
    if (!std::ranges::contains(compressors, id, &ChoiceConfig::id))
      key.fail(fmt::format("'{}' is not in `compressors`: add it there, or leave it out here", id));
    if (lists.contains(id)) key.fail(fmt::format("'{}' is given twice; keep one of them", id));
    lists[id] = read_strategies(value, directory, vocabulary);
  }
  return lists;
}

void check_case_count(const RunRequest& request) {
  std::size_t world_sizes = request.flags.swept_ranks.size();
  if (world_sizes == 0 && request.ranks) world_sizes = request.ranks->numbers.size();
  std::size_t pairs = 0;
  for (const ChoiceConfig& compressor : named_or_none(request.compressors)) {
    const auto own = request.strategies_by_compressor.find(compressor.id);
    pairs +=
        (own == request.strategies_by_compressor.end() ? request.strategies : own->second).size();
  }
  double networks = 1;
  if (const auto& named = request.networks) {
    for (const std::size_t count :
         {named->clusters.size(), named->bandwidths_gbps.size(), named->latencies_us.size()})
      networks *= static_cast<double>(std::max<std::size_t>(count, 1));
  }
  // The product could overflow an integer, and a double is exact enough to compare with the limit.
  const double cases = static_cast<double>(request.workloads.size()) * static_cast<double>(pairs) *
                       static_cast<double>(std::max<std::size_t>(world_sizes, 1)) *
                       static_cast<double>(1 + request.nccl_sweep.size()) * networks;
  if (cases > kMaxCases) {
    throw InputError(
        fmt::format("workloads x strategies x compressors x ranks{}{} make {} cases, expected at "
                    "most {}; split the config",
                    request.nccl_sweep.empty() ? "" : " x settings of NCCL",
                    request.networks ? " x networks" : "", cases, kMaxCases));
  }
}

ComputeRequest detail::read_compute(const Node& node, const std::filesystem::path& directory,
                                    const ConfigVocabulary& vocabulary) {
  node.allow_keys(keys_inside("compute"));
  ComputeRequest compute;
  if (auto mode = node.find("mode")) compute.mode = mode_from<ComputeMode>(*mode, "compute mode");
  if (auto accelerator = node.find("accelerator")) {
    compute.accelerator = detail::read_accelerator(*accelerator, vocabulary, directory);
  }
  if (auto precision = node.find("precision")) {
    compute.precision = mode_from<Precision>(*precision, "precision");
  }
  if (auto priority = node.find("priority")) {
    compute.priority = mode_from<StreamPriority>(*priority, "priority");
  }
  if (auto convolutions = node.find("convolutions")) {
    compute.convolutions = mode_from<ConvolutionMode>(*convolutions, "way to run convolutions");
  }
  if (auto host = node.find("host")) compute.host = mode_from<HostMode>(*host, "host");
  if (auto compressors = node.find("compressors")) {
    compute.simulated_compressors =
        one_of(*compressors, "way to run compressors", {"real", "simulated"}) == "simulated";
    if (*compute.simulated_compressors && compute.mode == ComputeMode::kGemm)
      compressors->fail(
          "simulated compressors need simulated layers: set `mode: timed`, or leave this key out");
  }
  if (auto costs = node.find("compressor_costs")) {
    if (compute.simulated_compressors != true)
      costs->fail("only simulated compressors take costs: add `compressors: simulated`");
    if (vocabulary.compressor_costs) compute.compressor_costs = vocabulary.compressor_costs(*costs);
  }
  return compute;
}

RunConfig::Link detail::read_link(const Node& node, const RatioRule& rule) {
  if (node.is_scalar()) {
    node.fail(fmt::format("'{}' is not valid here, expected a map such as {{a_us: 50, gbps: 10}}",
                          excerpt(node.text())));
  }
  node.allow_keys(keys_inside("link"));
  for (const auto& [key, other] :
       {std::pair("a_us", "network_latency_us"), {"gbps", "bandwidths_gbps"}}) {
    if (const auto value = node.find(key); value && value->is_list())
      value->fail(
          fmt::format("`{}` takes one number: for a list, name networks with `{}`", key, other));
  }
  RunConfig::Link link{
      node.at("a_us").as_number(0, RunConfig::Link::kMostUs),
      node.at("gbps").as_number(RunConfig::Link::kLeastGbps, RunConfig::Link::kMostGbps)};
  for (const auto& [key, scope] : {std::pair("only_on_one_host", LinkScope::kOneHost),
                                   {"only_on_one_gpu", LinkScope::kOneGpu}}) {
    if (const auto only = node.find(key); only && only->as_bool()) link.scope = scope;
  }
  if (auto follows = node.find("follows_batch")) {
    link.follows_batch = follows->as_bool();
    if (link.follows_batch && rule.min_backward_ns == 0)
      follows->fail(
          "the batch is the one that reaches `min_backward`: add that, or leave this out");
  }
  return link;
}

std::optional<NamedNetworks> detail::read_networks(const Node& node,
                                                   const std::filesystem::path& directory,
                                                   const ConfigVocabulary& vocabulary) {
  if (!node.is_map()) return std::nullopt;
  node.allow_keys(keys_inside("link"));
  std::size_t naming_keys = 0;
  const auto values = [&](const char* key, const char* what, const auto& read) {
    const auto found = node.find(key);
    if (!found) return std::vector<decltype(read(node))>();
    ++naming_keys;
    return found->is_list() ? read_distinct(*found, what, read) : std::vector{read(*found)};
  };
  using Limits = RunConfig::Link;
  const NamedNetworks networks{
      .clusters = values("clusters", "cluster",
                         [&](const Node& one) {
                           if (!vocabulary.checks_hardware) return one.text();
                           return id_or_file(one, "cluster", vocabulary.clusters, directory);
                         }),
      .bandwidths_gbps = values(
          "bandwidths_gbps", "bandwidth",
          [](const Node& one) { return one.as_number(Limits::kLeastGbps, Limits::kMostGbps); }),
      .latencies_us = values("network_latency_us", "latency",
                             [](const Node& one) { return one.as_number(0, Limits::kMostUs); })};
  if (naming_keys == 0) return std::nullopt;
  if (naming_keys < node.as_map().size()) {
    node.fail(
        "expected either `a_us` and `gbps` with their options, or networks by `clusters`, "
        "`bandwidths_gbps` and `network_latency_us`: leave out the keys of one form");
  }
  if (networks.clusters.empty() && networks.bandwidths_gbps.empty())
    node.fail("a latency alone names no network: add `bandwidths_gbps` or `clusters`");
  return networks;
}

void use_batches_of(DeviceKind device, std::vector<WorkloadConfig>& workloads) {
  for (WorkloadConfig& workload : workloads) {
    const std::int64_t on_gpus = std::exchange(workload.batch_on_gpus, 0);
    if (on_gpus == 0 || !is_gpu(device)) continue;
    workload.batch = on_gpus;
    if (workload.batch_rule == BatchRule::kSearched) workload.batch_rule = BatchRule::kPreferred;
  }
}

RatioRule detail::read_ratio_rule(const Node& root) {
  // A bare number would count as seconds, which nobody means here.
  const auto short_time = [](const Node& node, Nanoseconds longest, const char* example) {
    const Nanoseconds time = duration(node);
    if (time > longest)
      node.fail(fmt::format("'{}' is {}, expected at most {}: add a unit, as in {}",
                            excerpt(node.text()), human_time(time), human_time(longest), example));
    return time;
  };
  RatioRule rule;
  if (auto node = root.find("min_backward"))
    rule.min_backward_ns = short_time(*node, 30e9, "100ms");
  if (auto node = root.find("min_latency")) {
    if (rule.min_backward_ns == 0)
      node->fail(
          "this latency needs a link that may be slowed: add `min_backward`, or leave it out");
    rule.min_latency_ns = short_time(*node, 0.5e9, "500us");
  }
  if (auto node = root.find("ratio_of"))
    rule.of_compressed = one_of(*node, "ratio_of", {"uncompressed", "compressed"}) == "compressed";
  return rule;
}

bool names_all_strategies(const Node& root) {
  const Node node = root.at("strategies");
  if (!node.is_list()) return detail::is_all(node);
  return std::ranges::any_of(node.as_list(), detail::is_all);
}

RunRequest run_settings_from(const Node& root, const std::filesystem::path& source,
                             const ConfigVocabulary& vocabulary) {
  check_config_keys(ConfigReader::kRun, root);
  RunRequest request;
  request.source = source;
  request.name = detail::read_name(root.at("name"));
  if (auto node = root.find("compressors")) {
    request.compressors = detail::read_compressors(*node, vocabulary);
  }
  if (auto node = root.find("ranks"))
    request.ranks = detail::is_all(*node) ? RankChoice{} : RankChoice{detail::read_ranks(*node)};
  read_settings(root, std::filesystem::absolute(source).parent_path(), vocabulary, request);
  return request;
}

RunRequest run_request_from(const Node& root, const std::filesystem::path& source,
                            const ConfigVocabulary& vocabulary) {
  const std::filesystem::path directory = std::filesystem::absolute(source).parent_path();
  RunRequest request = run_settings_from(root, source, vocabulary);
  request.workloads = detail::read_workloads(root.at("workloads"), directory, vocabulary);
  request.has_layer_shapes = std::ranges::all_of(
      request.workloads, [](const WorkloadConfig& job) { return job.profile.empty(); });
  request.strategies = detail::read_strategies(root.at("strategies"), directory, vocabulary);
  request.all_strategies = names_all_strategies(root);
  request.strategies_by_compressor = detail::read_strategies_by_compressor(
      root, directory, vocabulary, named_or_none(request.compressors));
  return with_location(root.at("workloads"), "", [&] {
    check_case_count(request);
    return request;
  });
}

}  // namespace mergewise
