// SPDX-License-Identifier: Apache-2.0
// Reproduces the MG-WFBP paper: its table of all-reduce costs, its simulations up to 2048 GPUs, and
// its measurements of GoogLeNet.
#include "bench/core/median.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/algorithm.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/papers/fit_costs.hpp"
#include "bench/papers/paper_config.hpp"
#include "bench/papers/paper_job.hpp"
#include "bench/papers/rate_prediction.hpp"
#include "workloads/workload.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace mergewise {
namespace {

constexpr const char* kBest = "best";
constexpr std::int64_t kMaxPaperRanks = 4096;
constexpr std::int64_t kMaxLayerParameters = std::int64_t{1} << 40;  // of a layer

std::vector<int> ranks_of(const Node& list) {
  std::vector<int> ranks;
  for (const Node& entry : list.as_list()) {
    ranks.push_back(static_cast<int>(entry.as_integer(2, kMaxPaperRanks)));
  }
  return ranks;
}

FigureTable cost_table(const Node& node, const std::filesystem::path& clusters, OurResult& ours) {
  node.allow_keys({"cluster", "ranks"});
  const Cluster cluster = load_cluster(node.at("cluster").as_string(), clusters);
  FigureTable table{fmt::format("Costs of an all-reduce by algorithm, on {}", cluster.name),
                    {{"algorithm", "", 0},
                     {"ranks", "", 0},
                     {"a", "us", 1},
                     {"b", "ns/B", 3},
                     {"1 MiB", "ms", 2},
                     {"100 MiB", "ms", 1},
                     {"b / bound", "", 2}},
                    {}};
  for (const int ranks : ranks_of(node.at("ranks"))) {
    const double bound = 2.0 * (ranks - 1) / ranks * cluster.network.beta_ns_per_byte;
    for (const std::string& name : algorithm_names()) {
      const LinearCost line = all_reduce_line(algorithm_from(name), cluster.network, ranks);
      const CostModel cost(line);
      table.rows.push_back({name, static_cast<double>(ranks), line.a_ns / 1e3, line.b_ns_per_byte,
                            cost(1 << 20) / 1e6, cost(100 << 20) / 1e6,
                            line.b_ns_per_byte / bound});
      if (algorithm_from(name) == Algorithm::kDoubleTreePublished) {
        const bool is_possible = line.b_ns_per_byte >= bound;
        ours = {.figure = fmt::format("at {} ranks, that b is {:.2f} times the bandwidth bound",
                                      ranks, line.b_ns_per_byte / bound),
                .difference = is_possible ? "within the bandwidth bound"
                                          : "below the bandwidth bound: not possible as published",
                .verdict = is_possible ? ClaimVerdict::kReproduced : ClaimVerdict::kRefuted};
      }
    }
  }
  table.notes = {fmt::format("alpha {:.1f} us, beta {:.2f} ns/B, gamma {:.2f} ns/B ({}).",
                             cluster.network.alpha_ns / 1e3, cluster.network.beta_ns_per_byte,
                             cluster.network.gamma_ns_per_byte, cluster.source)};
  return table;
}

struct Simulated {
  std::string cluster;
  std::string algorithm;
  int ranks = 0;
  std::string model;
  Nanoseconds compute = 0;
  Nanoseconds wfbp = 0;
  Nanoseconds single = 0;
  Nanoseconds mg_wfbp = 0;
  Nanoseconds optimal = 0;
};

CollectiveCosts costs_by(const std::string& algorithm, const Cluster& cluster, int ranks) {
  if (algorithm == kBest) return costs_of(cluster, ranks);
  CollectiveCosts costs;
  costs.all_reduce.emplace();
  costs.all_reduce->isolated = all_reduce_line(algorithm_from(algorithm), cluster.network, ranks);
  return costs;
}

Simulated simulate(const Workload& workload, const std::string& algorithm, const Cluster& cluster,
                   int ranks) {
  const TimeModel model(make_profile(workload, ranks, costs_by(algorithm, cluster, ranks)));
  return {cluster.name,
          algorithm,
          ranks,
          workload.name,
          workload.forward_ns + workload.backward_ns(),
          iteration_by("wfbp", model),
          iteration_by("single", model),
          iteration_by("mg_wfbp", model),
          iteration_by("optimal", model)};
}

std::vector<Simulated> simulate_all(const PaperConfig& config, const PaperInputs& inputs) {
  const Node& root = config.root();
  const std::vector<Workload> workloads = workloads_from(root, inputs.accelerators);
  std::vector<Simulated> results;
  for (const Node& id : root.at("clusters").as_list()) {
    const Cluster cluster = load_cluster(id.as_string(), inputs.clusters);
    for (const Node& algorithm : root.at("algorithms").as_list()) {
      for (const int ranks : ranks_of(root.at("ranks"))) {
        for (const Workload& workload : workloads) {
          results.push_back(simulate(workload, algorithm.as_string(), cluster, ranks));
        }
      }
    }
  }
  return results;
}

FigureTable detail_table(const std::vector<Simulated>& results) {
  FigureTable table{"Simulated iterations, each case",
                    {{"cluster", "", 0},
                     {"algorithm", "", 0},
                     {"GPUs", "", 0},
                     {"network", "", 0},
                     {"compute", "ms", 1},
                     {"WFBP", "ms", 1},
                     {"SyncEASGD", "ms", 1},
                     {"MG-WFBP", "ms", 1},
                     {"optimal", "ms", 1}},
                    {}};
  table.detail = true;
  for (const Simulated& result : results) {
    table.rows.push_back({result.cluster, result.algorithm, static_cast<double>(result.ranks),
                          result.model, result.compute / 1e6, result.wfbp / 1e6,
                          result.single / 1e6, result.mg_wfbp / 1e6, result.optimal / 1e6});
  }
  return table;
}

template <typename Value>
double median_over(const std::vector<const Simulated*>& results, Value value) {
  std::vector<double> values;
  for (const Simulated* result : results) values.push_back(value(*result));
  return median(values);
}

FigureTable summary_table(const std::vector<Simulated>& results) {
  FigureTable table{"Simulated: MG-WFBP compared with both baselines, medians over the models",
                    {{"cluster", "", 0},
                     {"algorithm", "", 0},
                     {"GPUs", "", 0},
                     {"over WFBP", "x", 2},
                     {"over SyncEASGD", "x", 2},
                     {"over the better", "x", 2},
                     {"above optimal", "%", 2},
                     {"scaling WFBP", "%", 0},
                     {"scaling SyncEASGD", "%", 0},
                     {"scaling MG-WFBP", "%", 0}},
                    {}};
  std::vector<const Simulated*> row;
  for (std::size_t i = 0; i < results.size(); ++i) {
    row.push_back(&results[i]);
    const bool last = i + 1 == results.size() || results[i + 1].ranks != results[i].ranks ||
                      results[i + 1].algorithm != results[i].algorithm ||
                      results[i + 1].cluster != results[i].cluster;
    if (!last) continue;
    const auto scaling = [&](Nanoseconds Simulated::* time) {
      return median_over(row, [&](const Simulated& r) { return 100 * r.compute / (r.*time); });
    };
    table.rows.push_back(
        {row.front()->cluster, row.front()->algorithm, static_cast<double>(row.front()->ranks),
         median_over(row, [](const Simulated& r) { return r.wfbp / r.mg_wfbp; }),
         median_over(row, [](const Simulated& r) { return r.single / r.mg_wfbp; }),
         median_over(row,
                     [](const Simulated& r) { return std::min(r.wfbp, r.single) / r.mg_wfbp; }),
         median_over(row, [](const Simulated& r) { return 100 * (r.mg_wfbp / r.optimal - 1); }),
         scaling(&Simulated::wfbp), scaling(&Simulated::single), scaling(&Simulated::mg_wfbp)});
    row.clear();
  }
  return table;
}

// A smaller difference between two predicted steps is a tie.
constexpr double kTie = 0.01;

OurResult gain_over_baselines(const std::vector<Simulated>& results) {
  std::vector<double> gains;
  for (const Simulated& result : results)
    gains.push_back(std::min(result.wfbp, result.single) / result.mg_wfbp);
  const auto wins = std::ranges::count_if(gains, [](double gain) { return gain > 1 + kTie; });
  ClaimVerdict verdict = wins == 0 ? ClaimVerdict::kNotReproduced : ClaimVerdict::kPartly;
  if (wins == std::ssize(gains)) verdict = ClaimVerdict::kReproduced;
  return {.figure = fmt::format("{:.2f} to {:.2f} times as fast as the better of both, in {} cases",
                                std::ranges::min(gains), std::ranges::max(gains), gains.size()),
          .difference = fmt::format("over 1 % faster in {} of them", wins),
          .verdict = verdict};
}

OurResult gap_to_optimum(const std::vector<Simulated>& results) {
  std::vector<double> gaps;
  for (const Simulated& result : results) gaps.push_back(result.mg_wfbp / result.optimal - 1);
  const auto misses = std::ranges::count_if(gaps, [](double gap) { return gap > kTie; });
  return {
      .figure = fmt::format("a step over 1 % longer than the optimum in {} of {} cases", misses,
                            gaps.size()),
      .difference = fmt::format("at most {:.1f} % above the optimum", 100 * std::ranges::max(gaps)),
      .verdict = misses == 0 ? ClaimVerdict::kReproduced : ClaimVerdict::kRefuted};
}

void add_scaling(const PaperConfig& config, const PaperInputs& inputs, Reproduction& paper) {
  const std::vector<Simulated> results = simulate_all(config, inputs);
  paper.tables.push_back(summary_table(results));
  paper.tables.push_back(detail_table(results));
  paper.claims.push_back(config.claim("scaling", gain_over_baselines(results)));
  paper.claims.push_back(config.claim("optimal", gap_to_optimum(results)));
}

// A trace lists layers in definition order, the last of which is ready first.
Profile trace_profile(const std::filesystem::path& file) {
  const Node root = parse_file(file, kDataLimits);
  Profile profile;
  profile.name = root.at("name").as_string();
  const std::vector<Node>& layers = root.at("layers").as_list();
  double bytes = 0;
  Nanoseconds backward = 0;
  for (std::size_t i = layers.size(); i-- > 0;) {
    ProfileTensor tensor;
    tensor.name = fmt::format("layer {}", i);
    tensor.bytes = 4 * layers[i].at("parameters").as_integer(0, kMaxLayerParameters);
    tensor.backward_ns = 1e3 * layers[i].at("backward_us").as_number(0, 1e12);
    bytes += static_cast<double>(tensor.bytes);
    backward += tensor.backward_ns;
    profile.tensors.push_back(std::move(tensor));
  }
  if (bytes == 0) root.at("layers").fail("no layer has parameters, expected one at least");
  if (backward == 0) root.at("layers").fail("no layer takes time, expected one at least");
  return profile;
}

/// "GoogLeNet" -> "googlenet".
std::string trace_name(const std::string& model) {
  const auto id = model_id_of(model, model_ids());
  return fmt::format("traces/{}_k80.json", id ? *id : model);
}

void add_k80(const PaperConfig& config, const PaperInputs& inputs, Reproduction& paper) {
  const auto table = find_published_rates(inputs, "published/bcaffe_2018_k80_10gbe.csv",
                                          "GoogLeNet on K80", paper);
  if (!table) return;
  std::vector<RatePrediction> predictions;
  for (const PublishedRates& published : table->cases) {
    const std::filesystem::path trace = *inputs.reference / trace_name(published.model);
    if (!std::filesystem::exists(trace)) {
      predictions.push_back(no_prediction(published, "no trace of it on a K80"));
      continue;
    }
    predictions.push_back(predict_rate(published, trace_profile(trace), std::nullopt, 0));
  }
  for (FigureTable& figures : tables_of(predictions, "K80, one a node, 10 GbE")) {
    paper.tables.push_back(std::move(figures));
  }
  paper.claims.push_back(error_claim(config, "k80", predictions, WhichPlan::kFitted));
}

// Fits the all-reduce to the two baselines, and predicts MG-WFBP with modeled layers.
void add_eight_nodes(const PaperConfig& config, const PaperInputs& inputs, Reproduction& paper) {
  const Node job = config.root().at("job");
  job.allow_keys({"network", "nodes", "one_node", "wfbp", "single"});
  const Workload workload =
      paper_workload(job.at("network"), paper_accelerator(config.root(), inputs.accelerators));
  const double nodes = job.at("nodes").as_number(2, 4096);
  const auto step = [&](const char* key) {
    return 1e9 * static_cast<double>(workload.batch) / job.at(key).as_number(1e-3, 1e9);
  };
  const double slower = step("one_node") / (workload.forward_ns + workload.backward_ns());
  Profile profile = with_passes(times_of(workload), slower * workload.forward_ns,
                                slower * workload.backward_ns());
  profile.batch = workload.batch;
  const auto fit = fit_costs(profile, nodes * step("single"), nodes * step("wfbp"));
  if (!fit)
    job.at("wfbp").fail(
        "no link explains this throughput, expected less than that of all nodes alone");
  const TimeModel model = model_with(profile, fit->line);
  for (const char* baseline : {"wfbp", "single"}) {
    paper.claims.push_back(
        config.speed_up_claim(fmt::format("over_{}", baseline),
                              iteration_by(baseline, model) / iteration_by("mg_wfbp", model)));
  }
  paper.job = job_on_two_ranks(std::move(profile), fit->line, 1);
}

}  // namespace

Reproduction reproduce_mg_wfbp(const PaperInputs& inputs) {
  const PaperConfig config(
      "mg_wfbp", inputs.papers,
      {"accelerator", "networks", "clusters", "ranks", "algorithms", "cost_table", "job"});
  Reproduction paper = config.begin();
  OurResult costs;
  paper.tables.push_back(cost_table(config.root().at("cost_table"), inputs.clusters, costs));
  paper.claims.push_back(config.claim("costs", costs));
  add_scaling(config, inputs, paper);
  add_k80(config, inputs, paper);
  add_eight_nodes(config, inputs, paper);
  return paper;
}

}  // namespace mergewise
