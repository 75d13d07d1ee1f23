// SPDX-License-Identifier: Apache-2.0
#include "bench/papers/mergecomp_machine.hpp"

#include "bench/config/choices.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/papers/fit_costs.hpp"
#include "bench/papers/sort_cost.hpp"

#include <algorithm>
#include <cmath>
#include <functional>

namespace mergewise {

MergecompMachine::MergecompMachine(const Node& root, const PaperInputs& inputs)
    : sort_ns_(1e9 * root.at("sort_s").as_number(0, 1)),
      density_(root.at("density").as_number(1e-9, 1)) {
  const double gb_per_s = root.at("memory_gb_per_s").as_number(1e-3, 1e6);
  const auto counts = [&](const Node& node) {
    node.allow_keys({"kernels", "traffic"});
    return LinearCost{node.at("kernels").as_number(0, 1e4),
                      node.at("traffic").as_number(0, 1e4) / gb_per_s};
  };
  for (const Node& node : root.at("compressors").as_list()) {
    node.allow_keys({"id", "sorts", "compress", "decompress"});
    const auto sorts = node.find("sorts");
    compressors_.push_back({node.at("id").as_string(), sorts && sorts->as_bool(),
                            counts(node.at("compress")), counts(node.at("decompress"))});
  }
  // The authors' software is newer than that of the other papers, so the layer times are today's.
  const Accelerator gpu = load_accelerator(root.at("accelerator").as_string(), inputs.accelerators);
  std::vector<Workload> workloads;
  for (const Node& node : root.at("networks").as_list())
    workloads.push_back(paper_workload(node, gpu));
  for (const Node& node : root.at("published").as_list()) read_panel(node, workloads, inputs);
  fit_operation(root.at("operation_fitted_to"));
}

void MergecompMachine::read_panel(const Node& node, const std::vector<Workload>& workloads,
                                  const PaperInputs& inputs) {
  node.allow_keys({"network", "cluster", "ranks", "fp32", "bars"});
  const auto workload =
      std::ranges::find(workloads, node.at("network").as_string(), &Workload::name);
  if (workload == workloads.end()) node.at("network").fail("expected one of `networks`");
  MergecompPanel& read = panels_.emplace_back();
  read.workload = *workload;
  read.cluster = load_cluster(node.at("cluster").as_string(), inputs.clusters);
  read.ranks = static_cast<int>(node.at("ranks").as_integer(2, 4096));
  for (const auto& [id, pair] : node.at("bars").as_map()) {
    if (pair.as_list().size() != 2) pair.fail("expected [layer by layer, merged]");
    read.bars[one_of(id, "compressor", compressors())] = {pair.as_list()[0].as_number(1, 100),
                                                          pair.as_list()[1].as_number(1, 100)};
  }
  const auto fp32 = node.find("fp32");
  if (!fp32) return;
  if (!read.cluster.node) fp32->fail("the cluster has no link inside a node, expected one to fit");
  read.fp32 = fp32->as_number(1, 100);
  double& slope = read.cluster.node->beta_ns_per_byte;
  slope = fit_slope(*fp32, 100 * read.compute_ns() / *read.fp32, [&](double tried) {
    slope = tried;
    return iteration_by("wfbp", TimeModel(profile(read, "none")));
  });
}

// Finds the least sum of absolute errors, in whole microseconds.
void MergecompMachine::fit_operation(const Node& model) {
  std::map<int, double> error_by_us;
  int best = 32;
  for (int step = 16; step > 0; step /= 2) {
    for (const int tried : {best - step, best, best + step}) {
      if (error_by_us.contains(tried)) continue;
      operation_ns_ = 1e3 * tried;
      const std::vector<double> found = errors(model.as_string());
      if (found.empty())
        model.fail("expected a model that has published bars with an FP32 baseline");
      error_by_us[tried] = std::ranges::fold_left(found, 0.0, std::plus());
    }
    best = std::ranges::min_element(error_by_us, {}, [](const auto& known) {
             return known.second;
           })->first;
  }
  operation_ns_ = 1e3 * best;
}

const MergecompPanel& MergecompMachine::panel(const Node& named) const {
  for (const MergecompPanel& known : panels_) {
    if (known.workload.name == named.at("network").as_string() &&
        known.cluster.name == named.at("cluster").as_string() &&
        known.ranks == named.at("ranks").as_integer())
      return known;
  }
  named.fail("no case is computed here, expected a network, cluster and ranks of `published`");
}

std::vector<std::string> MergecompMachine::compressors() const {
  std::vector<std::string> ids;
  for (const CountedCompressor& compressor : compressors_) ids.push_back(compressor.id);
  return ids;
}

Profile MergecompMachine::profile(const MergecompPanel& panel,
                                  const std::string& compressor) const {
  Profile made = make_profile(panel.workload, panel.ranks, costs_of(panel.cluster, panel.ranks));
  const auto counted = std::ranges::find(compressors_, compressor, &CountedCompressor::id);
  if (counted == compressors_.end()) return made;
  const WireFormat wire({.id = compressor, .density = density_}, 4);
  // After an all-gather, each rank's message is decompressed. An all-reduce leaves one.
  const double messages = wire.collective() == Collective::kAllGather ? panel.ranks : 1;
  made.compressor = compressor;
  made.density = density_;
  // MergeComp's code also sparsifies biases and other vectors.
  if (compressor == "dgc") made.compressor_options.set("vectors", std::string("sparse"));
  made.compressors[compressor] = {
      cost_with_sort({operation_ns_ * counted->compress.a_ns, counted->compress.b_ns_per_byte},
                     counted->sorts ? sort_ns_ : 0),
      LinearCost{messages * operation_ns_ * counted->decompress.a_ns,
                 messages * counted->decompress.b_ns_per_byte}};
  return made;
}

ScalingBars MergecompMachine::predicted(const MergecompPanel& panel,
                                        const std::string& compressor) const {
  const TimeModel model(profile(panel, compressor));
  return {100 * panel.compute_ns() / iteration_by("wfbp", model),
          100 * panel.compute_ns() / iteration_by("mergecomp", model)};
}

std::vector<double> MergecompMachine::errors(const std::string& model) const {
  std::vector<double> found;
  for (const MergecompPanel& known : panels_) {
    if (known.workload.name != model || !known.fp32) continue;
    for (const auto& [compressor, theirs] : known.bars) {
      const ScalingBars ours = predicted(known, compressor);
      found.insert(found.end(), {std::abs(ours.layer_wise - theirs.layer_wise),
                                 std::abs(ours.merged - theirs.merged)});
    }
  }
  return found;
}

}  // namespace mergewise
