// SPDX-License-Identifier: Apache-2.0
// Reproduces the MergeComp paper. For each of its compressors, it compares layer-wise compression
// with compression of two merged buckets.
#include "bench/analysis/papers/paper_config.hpp"
#include "bench/analysis/papers/sort_cost.hpp"
#include "bench/core/median.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/cost/wire.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/strategies/registry.hpp"
#include "workloads/workload.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

namespace mergewise {
namespace {

/// The GPU constants from which the compressors' costs are derived.
struct Machine {
  double kernel_ns = 0;    // to launch one kernel
  double ns_per_byte = 0;  // of memory traffic
  double sort_ns = 0;      // for each of the n log2 n steps of a sort
  double density = 1;      // the fraction of the elements that a sparsifier sends
};

struct Compressor {
  std::string id;
  bool sorts = false;
  LinearCost compress;    // of a bucket
  LinearCost decompress;  // of one rank's message for a bucket
};

LinearCost cost_from(const Node& node, const Machine& machine) {
  node.allow_keys({"kernels", "traffic"});
  return {machine.kernel_ns * node.at("kernels").as_number(0, 1e4),
          machine.ns_per_byte * node.at("traffic").as_number(0, 1e4)};
}

std::vector<Compressor> compressors_from(const Node& list, const Machine& machine) {
  std::vector<Compressor> compressors;
  for (const Node& node : list.as_list()) {
    node.allow_keys({"id", "sorts", "compress", "decompress"});
    const auto sorts = node.find("sorts");
    compressors.push_back({node.at("id").as_string(), sorts && sorts->as_bool(),
                           cost_from(node.at("compress"), machine),
                           cost_from(node.at("decompress"), machine)});
  }
  return compressors;
}

/// The predicted iteration times of one case: without communication, with a bucket for each layer,
/// and with MergeComp's buckets.
struct Outcome {
  Nanoseconds compute = 0;
  Nanoseconds layer_wise = 0;
  Nanoseconds merged = 0;
  std::size_t buckets = 0;
  std::optional<Nanoseconds> optimal;  // nothing where it is not proven in time
  Bytes wire = 0;                      // of all gradients in one bucket
  [[nodiscard]] double gain() const { return layer_wise / merged; }
  [[nodiscard]] double scaling() const { return compute / merged; }
};

Outcome outcome_of(const Workload& workload, const Compressor& compressor, const Machine& machine,
                   const CollectiveCosts& costs, int ranks) {
  Profile profile = make_profile(workload, ranks, costs);
  const WireFormat wire({.id = compressor.id, .density = machine.density}, 4);
  // After an all-gather, each rank's message is decompressed. An all-reduce leaves one.
  const double messages = wire.collective() == Collective::kAllGather ? ranks : 1;
  profile.compressor = compressor.id;
  profile.density = machine.density;
  // MergeComp's code also sparsifies biases and other vectors.
  if (compressor.id == "dgc") profile.compressor_options.set("vectors", std::string("sparse"));
  profile.compressors[compressor.id] = {
      cost_with_sort(compressor.compress, compressor.sorts ? machine.sort_ns : 0),
      LinearCost{messages * compressor.decompress.a_ns,
                 messages * compressor.decompress.b_ns_per_byte}};
  const TimeModel model(profile);
  const MergePlan merged = make_strategy("mergecomp")->plan(model, {});
  return {workload.forward_ns + workload.backward_ns(),
          iteration_by("wfbp", model),
          predict_iteration(model, merged),
          merged.groups.size(),
          optimal_iteration(model),
          model.wire_bytes(0, model.tensor_count())};
}

/// One case: a compressor, a model, a cluster and a number of GPUs.
struct Case {
  std::string cluster;
  int ranks = 0;
  std::string model_name;
  std::string compressor;
  Outcome outcome;
  Nanoseconds uncompressed = 0;  // MG-WFBP without compression
  [[nodiscard]] std::string text() const {
    return fmt::format("{}, {}, {} GPUs of {}", compressor, model_name, ranks, cluster);
  }
};

/// What all cases are computed from.
struct Testbed {
  Machine machine;
  std::vector<Compressor> compressors;
  std::vector<Workload> workloads;
  std::vector<Cluster> clusters;
};

Testbed testbed_from(const Node& root, const PaperInputs& inputs) {
  const Machine machine{1e3 * root.at("kernel_us").as_number(0, 1e6),
                        1 / root.at("memory_gb_per_s").as_number(1e-3, 1e6),
                        1e9 * root.at("sort_s").as_number(0, 1),
                        root.at("density").as_number(1e-9, 1)};
  Testbed testbed{machine,
                  compressors_from(root.at("compressors"), machine),
                  workloads_from(root, inputs.accelerators),
                  {}};
  for (const Node& id : root.at("clusters").as_list()) {
    testbed.clusters.push_back(load_cluster(id.as_string(), inputs.clusters));
  }
  return testbed;
}

Nanoseconds uncompressed_iteration(const Workload& workload, const Cluster& cluster, int ranks) {
  return iteration_by("mg_wfbp",
                      TimeModel(make_profile(workload, ranks, costs_of(cluster, ranks))));
}

/// Appends a case for each compressor.
void add_compressor_cases(const Testbed& testbed, const Workload& workload, const Cluster& cluster,
                          int ranks, std::vector<Case>& cases) {
  const CollectiveCosts costs = costs_of(cluster, ranks);
  const Nanoseconds uncompressed = uncompressed_iteration(workload, cluster, ranks);
  for (const Compressor& compressor : testbed.compressors) {
    cases.push_back({cluster.name, ranks, workload.name, compressor.id,
                     outcome_of(workload, compressor, testbed.machine, costs, ranks),
                     uncompressed});
  }
}

std::vector<Case> all_cases(const Node& root, const Testbed& testbed) {
  std::vector<Case> cases;
  for (const Cluster& cluster : testbed.clusters) {
    for (const Node& count : root.at("ranks").as_list()) {
      const auto ranks = static_cast<int>(count.as_integer(2, 4096));
      for (const Workload& workload : testbed.workloads) {
        add_compressor_cases(testbed, workload, cluster, ranks, cases);
      }
    }
  }
  return cases;
}

FigureTable detail_table(const std::vector<Case>& cases) {
  FigureTable table{"Compression layer by layer and merged, each case",
                    {{"box", "", 0},
                     {"GPUs", "", 0},
                     {"network", "", 0},
                     {"compressor", "", 0},
                     {"layer by layer", "ms", 1},
                     {"merged", "ms", 1},
                     {"groups", "", 0},
                     {"optimal", "ms", 1},
                     {"faster", "x", 2},
                     {"scaling", "%", 1},
                     {"message", "MB", 2},
                     {"uncompressed", "ms", 1}},
                    {}};
  table.detail = true;
  for (const Case& entry : cases) {
    const Outcome& outcome = entry.outcome;
    table.rows.push_back({entry.cluster, static_cast<double>(entry.ranks), entry.model_name,
                          entry.compressor, outcome.layer_wise / 1e6, outcome.merged / 1e6,
                          static_cast<double>(outcome.buckets),
                          outcome.optimal ? Cell(*outcome.optimal / 1e6) : Cell(), outcome.gain(),
                          100 * outcome.scaling(), static_cast<double>(outcome.wire) / 1e6,
                          entry.uncompressed / 1e6});
  }
  return table;
}

/// Tabulates the cases with the most GPUs, with a row for each model and compressor, and columns
/// for each cluster.
FigureTable summary_table(const std::vector<Case>& cases) {
  FigureTable table{"", {{"network", "", 0}, {"compressor", "", 0}, {"message", "MB", 2}}, {}};
  const int max_ranks =
      std::max_element(cases.begin(), cases.end(), [](const Case& a, const Case& b) {
        return a.ranks < b.ranks;
      })->ranks;
  table.title = fmt::format("Merged compared with layer by layer, {} GPUs", max_ranks);
  std::vector<std::string> clusters;
  for (const Case& entry : cases) {
    if (entry.ranks != max_ranks) continue;
    if (std::find(clusters.begin(), clusters.end(), entry.cluster) == clusters.end()) {
      clusters.push_back(entry.cluster);
      for (const char* name : {"layer by layer", "merged"}) {
        table.columns.push_back({fmt::format("{}: {}", entry.cluster, name), "ms", 1});
      }
      table.columns.push_back({"faster", "x", 2});
      table.columns.push_back({"scaling", "%", 1});
    }
    auto row = std::find_if(table.rows.begin(), table.rows.end(), [&](const auto& cells) {
      return cells[0] == Cell(entry.model_name) && cells[1] == Cell(entry.compressor);
    });
    if (row == table.rows.end()) {
      table.rows.push_back(
          {entry.model_name, entry.compressor, static_cast<double>(entry.outcome.wire) / 1e6});
      row = std::prev(table.rows.end());
    }
    row->insert(row->end(), {entry.outcome.layer_wise / 1e6, entry.outcome.merged / 1e6,
                             entry.outcome.gain(), 100 * entry.outcome.scaling()});
  }
  return table;
}

const Case& find_case(const std::vector<Case>& cases, const Node& published, const Node& id) {
  const auto found = std::find_if(cases.begin(), cases.end(), [&](const Case& entry) {
    return entry.model_name == published.at("network").as_string() &&
           entry.cluster == published.at("cluster").as_string() &&
           entry.ranks == published.at("ranks").as_integer(2) && entry.compressor == id.as_string();
  });
  if (found == cases.end()) {
    id.fail(fmt::format(
        "none of the cases that are computed is {} on this model, cluster and number of ranks: "
        "expected one of `compressors`, `networks`, `clusters` and `ranks`",
        excerpt(id.as_string())));
  }
  return *found;
}

/// Returns the case whose model scales best with one compressor on all GPUs of one cluster.
const Case& best_scaling(const std::vector<Case>& cases, const Node& of) {
  of.allow_keys({"compressor", "cluster"});
  const Case* best = nullptr;
  for (const Case& entry : cases) {
    if (entry.compressor != of.at("compressor").as_string() ||
        entry.cluster != of.at("cluster").as_string()) {
      continue;
    }
    if (best == nullptr || entry.ranks > best->ranks ||
        (entry.ranks == best->ranks && entry.outcome.scaling() > best->outcome.scaling())) {
      best = &entry;
    }
  }
  if (best == nullptr) {
    of.fail("no case is computed, expected one of `compressors` and one of `clusters`");
  }
  return *best;
}

/// Returns the cluster with the rate inside a node at which uncompressed training has this scaling
/// factor, in percent.
Cluster with_uncompressed_scaling(Cluster cluster, const Workload& workload, int ranks,
                                  const Node& percent) {
  if (!cluster.node) percent.fail("the cluster has no link inside a node, expected one to fit");
  const Nanoseconds wanted =
      100 * (workload.forward_ns + workload.backward_ns()) / percent.as_number(1, 100);
  double fast = 1e-4;  // ns per byte
  double slow = 1e3;
  Nanoseconds reached = 0;
  while (slow / fast > 1 + 1e-6) {
    cluster.node->beta_ns_per_byte = std::sqrt(fast * slow);
    reached = uncompressed_iteration(workload, cluster, ranks);
    (reached < wanted ? fast : slow) = cluster.node->beta_ns_per_byte;
  }
  if (std::abs(reached / wanted - 1) > 1e-3) {
    percent.fail(
        "no rate of the link inside a node gives this scaling factor, expected one that the "
        "cluster can reach");
  }
  return cluster;
}

/// Compares the published scaling factors of one model on one cluster with ours, and stores our
/// range in `claim`. The published factor without compression sets the link's rate.
FigureTable published_table(const Node& node, const Testbed& testbed,
                            const std::vector<Case>& nominal, Claim& claim) {
  node.allow_keys({"network", "cluster", "ranks", "uncompressed", "scaling"});
  const auto rows = node.at("scaling").as_list();
  if (rows.empty()) node.at("scaling").fail("the list is empty, expected one row at least");
  const Case& setting = find_case(nominal, node, rows.front().at("id"));
  const Workload& workload =
      *std::ranges::find(testbed.workloads, setting.model_name, &Workload::name);
  const Cluster& cluster = *std::ranges::find(testbed.clusters, setting.cluster, &Cluster::name);
  const Cluster fitted =
      with_uncompressed_scaling(cluster, workload, setting.ranks, node.at("uncompressed"));
  std::vector<Case> cases;
  add_compressor_cases(testbed, workload, fitted, setting.ranks, cases);

  FigureTable table{fmt::format("Scaling factors of {} on {} GPUs of {}, published (read off a "
                                "figure) and ours",
                                workload.name, setting.ranks, cluster.name),
                    {{"compressor", "", 0},
                     {"published: layer by layer", "%", 0},
                     {"ours", "%", 0},
                     {"published: merged", "%", 0},
                     {"ours", "%", 0}},
                    {}};
  std::vector<double> ours;
  std::vector<double> errors;
  for (const Node& row : rows) {
    row.allow_keys({"id", "layer_wise", "merged"});
    const Case& entry = find_case(cases, node, row.at("id"));
    const double theirs = row.at("merged").as_number(0, 100);
    ours.push_back(100 * entry.outcome.scaling());
    errors.push_back(std::abs(ours.back() - theirs));
    table.rows.push_back({entry.compressor, row.at("layer_wise").as_number(0, 100),
                          100 * entry.outcome.compute / entry.outcome.layer_wise, theirs,
                          ours.back()});
  }
  const double input = node.at("uncompressed").as_number(1, 100);
  table.rows.push_back({"none", input,
                        100 * cases.front().outcome.compute / cases.front().uncompressed, Cell(),
                        Cell()});
  table.notes = {fmt::format(
      "The uncompressed {:g} % is an input, not a prediction. It sets the link's rate to {:.2f} "
      "GB/s "
      "here. The other tables use the {:.3g} GB/s of {}.",
      input, 1 / fitted.node->beta_ns_per_byte, 1 / cluster.node->beta_ns_per_byte, cluster.name)};
  claim.ours = fmt::format("{:.0f} to {:.0f} %, with the uncompressed {:g} % as an input",
                           std::ranges::min(ours), std::ranges::max(ours), input);
  const double largest = std::ranges::max(errors);
  claim.difference =
      fmt::format("absolute error median {:.0f} points, largest {:.0f}", median(errors), largest);
  return table;
}

}  // namespace

Reproduction reproduce_mergecomp(const PaperInputs& inputs) {
  const PaperConfig config(
      "mergecomp", inputs.papers,
      {"accelerator", "kernel_us", "memory_gb_per_s", "sort_s", "density", "clusters", "ranks",
       "networks", "published", "scaling_of", "compressors"});
  Reproduction paper = config.begin();
  const Testbed testbed = testbed_from(config.root(), inputs);
  const std::vector<Case> cases = all_cases(config.root(), testbed);
  if (cases.empty()) config.root().fail("there are no cases, expected one at least");
  const auto count = [&](auto condition) {
    return std::count_if(cases.begin(), cases.end(), condition);
  };
  FigureTable summary = summary_table(cases);
  summary.notes = {
      fmt::format("Merged compression is slower than layer by layer in {} of {} cases, and slower "
                  "than MG-WFBP without compression in {}.",
                  count([](const Case& c) { return c.outcome.gain() < 1; }), cases.size(),
                  count([](const Case& c) { return c.outcome.merged > c.uncompressed; }))};
  Claim pcie = config.claim("pcie", "", "");
  FigureTable published = published_table(config.root().at("published"), testbed, cases, pcie);
  paper.tables = {std::move(published), std::move(summary), detail_table(cases)};
  const Case& fastest = *std::max_element(
      cases.begin(), cases.end(),
      [](const Case& a, const Case& b) { return a.outcome.gain() < b.outcome.gain(); });
  const Case& closest = best_scaling(cases, config.root().at("scaling_of"));
  paper.claims = {
      config.claim(
          "speed_up",
          fmt::format("up to {:.2f} times ({})", fastest.outcome.gain(), fastest.text()),
          fmt::format("{:+.0f} %",
                      100 * (fastest.outcome.gain() / config.claimed_value("speed_up") - 1))),
      config.claim(
          "scaling",
          fmt::format("up to {:.1f} % ({})", 100 * closest.outcome.scaling(), closest.text()),
          fmt::format("{:+.1f} points",
                      100 * closest.outcome.scaling() - config.claimed_value("scaling"))),
      std::move(pcie)};
  return paper;
}

}  // namespace mergewise
