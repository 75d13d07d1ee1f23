// SPDX-License-Identifier: Apache-2.0
// Reproduces the throughputs that ddl-benchmarks published for RTX 2080 Ti cards. It predicts
// MG-WFBP from the throughputs with a single bucket and with a bucket per tensor.
#include "bench/core/text.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/papers/paper_config.hpp"
#include "bench/papers/rate_prediction.hpp"
#include "workloads/workload.hpp"

#include <fmt/format.h>

#include <map>
#include <set>

namespace mergewise {
namespace {

constexpr const char* kThroughputsPart = "published throughputs on RTX 2080 Ti cards";

/// Returns the table's file within the reference directory, or adds how to get it to `not_run`.
std::optional<std::string> find_ddl_benchmarks(const PaperInputs& inputs, Reproduction& paper) {
  std::string reason = fmt::format("needs the authors' repository or {}", kDdlBenchmarksFiles[0]);
  if (inputs.reference) {
    for (const char* file : kDdlBenchmarksFiles) {
      std::error_code ignored;
      if (std::filesystem::is_regular_file(*inputs.reference / file, ignored)) return file;
    }
    reason = fmt::format("{} is not a directory with {} or {}", inputs.reference->string(),
                         kDdlBenchmarksFiles[1], kDdlBenchmarksFiles[0]);
  }
  paper.not_run.push_back(
      fmt::format("{}: {}: run `git clone https://github.com/HKBU-HPML/ddl-benchmarks` and then "
                  "`mergewise reproduce ddl_benchmarks --reference ddl-benchmarks`",
                  kThroughputsPart, reason));
  return std::nullopt;
}

/// The costs that the authors' code planned with, by the table's name of the interconnect.
using AuthorsCosts = std::map<std::string, Cluster>;

AuthorsCosts authors_costs(const Node& list, const std::filesystem::path& clusters) {
  AuthorsCosts costs;
  for (const Node& entry : list.as_list()) {
    entry.allow_keys({"interconnect", "cluster"});
    costs[entry.at("interconnect").as_string()] =
        load_cluster(entry.at("cluster").as_string(), clusters);
  }
  return costs;
}

std::optional<LinearCost> line_of(const AuthorsCosts& costs, const PublishedRates& published) {
  const auto cluster = costs.find(published.network);
  if (cluster == costs.end()) return std::nullopt;
  const auto line = cluster->second.all_reduce.find(published.gpus);
  if (line == cluster->second.all_reduce.end()) return std::nullopt;
  return line->second;
}

class Shares {
 public:
  Shares(const PaperConfig& config, const std::filesystem::path& accelerators)
      : accelerator_(paper_accelerator(config.root(), accelerators)),
        sequence_length_(config.root().at("sequence_length").as_integer(1)) {}

  /// Returns the layer times of a built-in model at a batch size. Only their ratios are used.
  [[nodiscard]] Profile of(const std::string& id, std::int64_t batch) const {
    ModelArguments arguments;
    if (id.starts_with("bert")) arguments.sequence_length = sequence_length_;
    return times_of(make_workload(build_model(id, arguments), batch, accelerator_));
  }

 private:
  Accelerator accelerator_;
  std::int64_t sequence_length_;
};

}  // namespace

Reproduction reproduce_ddl_benchmarks(const PaperInputs& inputs) {
  const PaperConfig config("ddl_benchmarks", inputs.papers,
                           {"accelerator", "sequence_length", "min_elements", "authors_costs"});
  Reproduction paper = config.begin();
  const auto file = find_ddl_benchmarks(inputs, paper);
  if (!file) return paper;
  const auto table = find_published_rates(inputs, *file, kThroughputsPart, paper);
  if (!table) return paper;
  const AuthorsCosts costs = authors_costs(config.root().at("authors_costs"), inputs.clusters);
  const std::int64_t min_elements = config.root().at("min_elements").as_integer(0);
  const Shares shares(config, inputs.accelerators);

  std::vector<RatePrediction> predictions;
  std::vector<std::string> without_costs;
  std::set<std::string> named;  // each of them once
  for (const PublishedRates& published : table->cases) {
    const auto id = model_id_of(published.model, model_ids());
    if (!id) {
      predictions.push_back(no_prediction(published, "not one of our models"));
      continue;
    }
    const auto authors = line_of(costs, published);
    const std::string place = fmt::format("{} {} GPUs", published.network, published.gpus);
    if (!authors && named.insert(place).second) without_costs.push_back(place);
    predictions.push_back(
        predict_rate(published, shares.of(*id, published.batch), authors, min_elements));
  }
  paper.tables = tables_of(predictions, "RTX 2080 Ti, 4 per node");
  auto& notes = paper.tables.back().notes;
  notes.push_back(fmt::format("The published throughputs are from {}.", *file));
  if (!table->other_methods.empty()) {
    notes.push_back(fmt::format("Not modeled here: {}.", join(table->other_methods)));
  }
  if (!without_costs.empty()) {
    notes.push_back(fmt::format("The authors' code has no costs for {}.", join(without_costs)));
  }
  paper.claims = {error_claim(config, "authors_plan", predictions, WhichPlan::kAuthors),
                  error_claim(config, "fitted_plan", predictions, WhichPlan::kFitted)};
  return paper;
}

}  // namespace mergewise
