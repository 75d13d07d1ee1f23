// SPDX-License-Identifier: Apache-2.0
// Reproduces the MergeComp paper. For each of its compressors, it compares layer-wise compression
// with compression of two merged buckets.
#include "bench/config/choices.hpp"
#include "bench/core/median.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/papers/fit_costs.hpp"
#include "bench/papers/mergecomp_machine.hpp"
#include "bench/papers/paper_job.hpp"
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

Outcome outcome_of(const TimeModel& model, Nanoseconds compute) {
  const MergePlan merged = make_strategy("mergecomp")->plan(model, {});
  return {compute,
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
};

std::vector<Case> all_cases(const MergecompMachine& machine) {
  std::vector<Case> cases;
  for (const MergecompPanel& panel : machine.panels()) {
    const Nanoseconds uncompressed =
        iteration_by("mg_wfbp", TimeModel(machine.profile(panel, "none")));
    for (const std::string& id : machine.compressors()) {
      cases.push_back({panel.cluster.name, panel.ranks, panel.workload.name, id,
                       outcome_of(TimeModel(machine.profile(panel, id)), panel.compute_ns()),
                       uncompressed});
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
  const int max_ranks = std::ranges::max_element(cases, [](const Case& a, const Case& b) {
                          return a.ranks < b.ranks;
                        })->ranks;
  table.title = fmt::format("Merged compared with layer by layer, {} GPUs", max_ranks);
  std::vector<std::string> clusters;
  for (const Case& entry : cases) {
    if (entry.ranks != max_ranks) continue;
    if (!std::ranges::contains(clusters, entry.cluster)) {
      clusters.push_back(entry.cluster);
      for (const char* name : {"layer by layer", "merged"}) {
        table.columns.push_back({fmt::format("{}: {}", entry.cluster, name), "ms", 1});
      }
      table.columns.push_back({"faster", "x", 2});
      table.columns.push_back({"scaling", "%", 1});
    }
    auto row = std::ranges::find_if(table.rows, [&](const auto& cells) {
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

FigureTable published_table(const MergecompMachine& machine, const MergecompPanel& panel) {
  FigureTable table{
      fmt::format("Scaling factors of {} on {} GPUs of {}, published (read off a figure) and ours",
                  panel.workload.name, panel.ranks, panel.cluster.name),
      {{"compressor", "", 0},
       {"published: layer by layer", "%", 0},
       {"ours", "%", 0},
       {"published: merged", "%", 0},
       {"ours", "%", 0}},
      {}};
  for (const auto& [id, theirs] : panel.bars) {
    const ScalingBars ours = machine.predicted(panel, id);
    table.rows.push_back({id, theirs.layer_wise, ours.layer_wise, theirs.merged, ours.merged});
  }
  if (!panel.fp32) return table;
  table.rows.push_back(
      {"none", *panel.fp32, machine.predicted(panel, "none").layer_wise, Cell(), Cell()});
  table.notes = {
      fmt::format("The uncompressed {:g} % is an input, not a prediction. It sets the link's rate "
                  "to {:.2f} GB/s.",
                  *panel.fp32, 1 / panel.cluster.node.value().beta_ns_per_byte)};
  return table;
}

FigureTable all_bars_table(const MergecompMachine& machine) {
  FigureTable table{"All published scaling factors, and ours",
                    {{"box", "", 0},
                     {"GPUs", "", 0},
                     {"network", "", 0},
                     {"compressor", "", 0},
                     {"theirs: layer by layer", "%", 1},
                     {"ours: layer by layer", "%", 1},
                     {"theirs: merged", "%", 1},
                     {"ours: merged", "%", 1},
                     {"link", "GB/s", 2}},
                    {}};
  table.detail = true;
  for (const MergecompPanel& panel : machine.panels()) {
    const auto& link = panel.cluster.node;
    for (const auto& [id, theirs] : panel.bars) {
      const ScalingBars ours = machine.predicted(panel, id);
      table.rows.push_back({panel.cluster.name, static_cast<double>(panel.ranks),
                            panel.workload.name, id, theirs.layer_wise, ours.layer_wise,
                            theirs.merged, ours.merged,
                            link ? Cell(1 / link->beta_ns_per_byte) : Cell()});
    }
  }
  return table;
}

std::vector<Claim> mergecomp_claims(const PaperConfig& config, const MergecompMachine& machine) {
  const auto bars_of = [&](const char* key) {
    const Node named = config.root().at(key);
    named.allow_keys({"network", "cluster", "ranks", "compressor"});
    return machine.predicted(machine.panel(named),
                             one_of(named.at("compressor"), "compressor", machine.compressors()));
  };
  const Node claimed = config.root().at("speed_up_of");
  const MergecompPanel& panel = machine.panel(claimed);
  if (!panel.fp32 || panel.bars.empty())
    claimed.fail("expected a case with an FP32 baseline and bars");
  const ScalingBars fastest = bars_of("speed_up_of");
  const ScalingBars missed = bars_of("miss_of");
  const double scaling = bars_of("scaling_of").merged;
  const double missed_points = scaling - config.claimed_value("scaling");
  const double scaling_error = std::abs(missed_points) / config.claimed_value("scaling");
  // A scaling factor is a percentage, so the errors of the bars count in points.
  const std::vector<double> errors = machine.errors(panel.workload.name);
  const double largest = std::ranges::max(errors);
  std::vector<Claim> claims{
      config.speed_up_claim("speed_up", fastest.merged / fastest.layer_wise),
      config.claim("scaling", {.figure = fmt::format("{:.1f} %", scaling),
                               .difference = fmt::format("{:+.1f} points", missed_points),
                               .verdict = verdict_by_errors(scaling_error, scaling_error)}),
      config.claim("pcie",
                   {.figure = fmt::format("a median error of {:.1f} points on {} bars",
                                          median(errors), errors.size()),
                    .difference = fmt::format("the largest error is {:.0f} points", largest),
                    .verdict = verdict_by_errors(median(errors) / 100, largest / 100)}),
      config.speed_up_claim("over_fp32", fastest.merged / *panel.fp32),
      config.speed_up_claim("miss", missed.merged / missed.layer_wise)};
  for (Claim& claim : claims)
    claim.fitted += fmt::format(" ({:g} us)", machine.operation_ns() / 1e3);
  claims.push_back(config.claim("convergence", untested_convergence()));
  return claims;
}

Profile mergecomp_job(const Node& job, const MergecompMachine& machine) {
  job.allow_keys({"network", "cluster", "ranks", "latency_us", "stretch"});
  const MergecompPanel& panel = machine.panel(job);
  Profile profile = machine.profile(panel, "none");
  profile.batch = panel.workload.batch;
  LinearCost link{1e3 * job.at("latency_us").as_number(0, 1e6), 0};
  link.b_ns_per_byte = fit_slope(job, iteration_by("wfbp", TimeModel(profile)), [&](double slope) {
    return iteration_by("wfbp", model_with(profile, {link.a_ns, slope}));
  });
  for (const std::string& id : machine.compressors())
    profile.compressors.merge(machine.profile(panel, id).compressors);
  return job_on_two_ranks(std::move(profile), link, job.at("stretch").as_number(1, 100));
}

}  // namespace

Reproduction reproduce_mergecomp(const PaperInputs& inputs) {
  const PaperConfig config(
      "mergecomp", inputs.papers,
      {"accelerator", "operation_fitted_to", "memory_gb_per_s", "sort_s", "density", "networks",
       "published", "speed_up_of", "scaling_of", "miss_of", "job", "compressors"});
  Reproduction paper = config.begin();
  const MergecompMachine machine(config.root(), inputs);
  paper.claims = mergecomp_claims(config, machine);
  paper.job = mergecomp_job(config.root().at("job"), machine);
  const std::vector<Case> cases = all_cases(machine);
  FigureTable summary = summary_table(cases);
  summary.notes = {
      fmt::format("Merged compression is slower than layer by layer in {} of {} cases, and slower "
                  "than MG-WFBP without compression in {}.",
                  std::ranges::count_if(cases, [](const Case& c) { return c.outcome.gain() < 1; }),
                  cases.size(), std::ranges::count_if(cases, [](const Case& c) {
                    return c.outcome.merged > c.uncompressed;
                  }))};
  paper.tables = {published_table(machine, machine.panel(config.root().at("speed_up_of"))),
                  std::move(summary), detail_table(cases), all_bars_table(machine)};
  return paper;
}

}  // namespace mergewise
