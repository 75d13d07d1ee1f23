// SPDX-License-Identifier: Apache-2.0
// Reproduces the OMGS-SGD paper. It compares merged top-k sparsification with layer-wise top-k and
// with top-k of all gradients at once.
#include "bench/cost/cluster.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/papers/paper_config.hpp"
#include "bench/papers/paper_job.hpp"
#include "bench/papers/sort_cost.hpp"
#include "bench/plan/comm_ratio.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/strategies/registry.hpp"
#include "workloads/workload.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>

namespace mergewise {
namespace {

// With more tensors and these tabulated costs, the search for the optimum takes seconds or does not
// finish.
constexpr std::size_t kMaxOmgsTensorsForOptimum = 200;

struct Gpu {
  std::string name;
  double slower = 1;  // than the accelerator whose layer times are taken
  double sort_ns = 0;
};

struct OmgsOutcome {
  Nanoseconds layer_wise = 0;
  Nanoseconds single = 0;
  Nanoseconds omgs = 0;
  std::optional<Nanoseconds> optimal;  // nothing where it would take too long
  std::size_t buckets = 0;
};

Gpu gpu_from(const Node& node) {
  node.allow_keys({"name", "slower", "sort_s"});
  return {node.at("name").as_string(), node.at("slower").as_number(1e-3, 1e3),
          1e9 * node.at("sort_s").as_number(0, 1)};
}

Profile profile_on(const Gpu& device, Profile profile, double density) {
  scale_layer_times(profile, device.slower);
  profile.compressor = "topk";
  profile.density = density;
  profile.compressors["topk"] = {cost_with_sort({}, device.sort_ns), CostModel()};
  return profile;
}

OmgsOutcome outcome_of(const Profile& profile) {
  const TimeModel model(profile);
  const MergePlan plan = make_strategy("omgs")->plan(model, {});
  const bool small = model.tensor_count() <= kMaxOmgsTensorsForOptimum;
  return {iteration_by("wfbp", model), iteration_by("single", model),
          predict_iteration(model, plan), small ? optimal_iteration(model) : std::nullopt,
          plan.groups.size()};
}

/// The largest and the smallest gain over a baseline.
class GainRange {
 public:
  void add(double gain) {
    low_ = std::min(low_, gain);
    high_ = std::max(high_, gain);
  }
  [[nodiscard]] std::string text() const {
    return fmt::format("{:.0f} to {:.0f} % less time", 100 * low_, 100 * high_);
  }

 private:
  double low_ = 1;
  double high_ = -1;
};

/// The gains over all gradients at once, by the cluster whose costs are charged.
class GainsOverSingle {
 public:
  void add(const std::string& cluster, const OmgsOutcome& outcome) {
    omgs_[cluster].add(1 - outcome.omgs / outcome.single);
    if (outcome.optimal) optimal_[cluster].add(1 - *outcome.optimal / outcome.single);
  }
  void add_notes(FigureTable& table) const {
    for (const auto& [cluster, gains] : omgs_) {
      const auto optimal = optimal_.find(cluster);
      table.notes.push_back(fmt::format(
          "Against all at once, with the costs of {}: {}{}.", cluster, gains.text(),
          optimal == optimal_.end() ? ""
                                    : "; the optimum, where computed, " + optimal->second.text()));
    }
  }

 private:
  std::map<std::string, GainRange> omgs_;
  std::map<std::string, GainRange> optimal_;
};

// Returns the profile under which one bucket takes the published times. The times of OMGS-SGD
// itself play no part.
Profile fitted_omgs_job(const Node& root, const Node& job, const PaperInputs& inputs) {
  const auto time = [&](const char* key) { return 1e6 * job.at(key).as_number(1e-3, 1e6); };
  const Workload workload =
      paper_workload(job.at("network"), paper_accelerator(root, inputs.accelerators));
  Profile profile = with_passes(times_of(workload), time("forward_ms"), time("backward_ms"));
  profile.batch = workload.batch;
  const Bytes total = TimeModel(profile).bytes(0, profile.tensors.size());
  const Gpu gpu{"", 1, time("sparsify_ms") / cost_with_sort({}, 1)(total)};
  profile = profile_on(gpu, std::move(profile), root.at("density").as_number(1e-9, 1));
  const Nanoseconds latency = 1e6 * root.at("latency_ms").as_number(0, time("exposed_ms") / 1e6);
  const auto message =
      static_cast<double>(TimeModel(profile).wire_bytes(0, profile.tensors.size()));
  profile.all_gather =
      CollectiveCost{LinearCost{latency, (time("exposed_ms") - latency) / message}, {}, {}};
  return profile;
}

void add_published_omgs(const PaperConfig& config, const PaperInputs& inputs, Reproduction& paper) {
  FigureTable table{"The authors' own jobs, published and predicted",
                    {{"network", "", 0},
                     {"all at once", "ms", 0},
                     {"theirs: OMGS-SGD", "ms", 0},
                     {"ours: OMGS-SGD", "ms", 0},
                     {"groups", "", 0},
                     {"ours: layer-wise", "ms", 0}},
                    {},
                    {"The time of all gradients at once is an input, not a prediction."}};
  for (const auto& [key, job] : config.root().at("published").as_map()) {
    job.allow_keys(
        {"network", "forward_ms", "backward_ms", "sparsify_ms", "exposed_ms", "omgs_step_ms"});
    const Profile profile = fitted_omgs_job(config.root(), job, inputs);
    const TimeModel model(profile);
    const MergePlan plan = make_strategy("omgs")->plan(model, {});
    const Nanoseconds single = iteration_by("single", model);
    const Nanoseconds ours = predict_iteration(model, plan);
    table.rows.push_back({profile.name, single / 1e6, job.at("omgs_step_ms").as_number(0, 1e6),
                          ours / 1e6, static_cast<double>(plan.groups.size()),
                          iteration_by("wfbp", model) / 1e6});
    paper.claims.push_back(config.speed_up_claim(key.text(), single / ours));
    if (!paper.job)
      paper.job = job_on_two_ranks(profile, *profile.all_gather.value().planning().linear(), 1);
  }
  paper.tables.push_back(std::move(table));
}

FigureTable planner_costs_table(const Node& root, const PaperInputs& inputs) {
  const std::vector<Workload> workloads = workloads_from(root, inputs.accelerators);
  const double density = root.at("density").as_number(1e-9, 1);
  const auto ranks = static_cast<int>(root.at("ranks").as_integer(2, 4096));
  std::vector<std::pair<std::string, CollectiveCosts>> clusters;
  for (const Node& id : root.at("clusters").as_list()) {
    clusters.emplace_back(id.as_string(),
                          costs_of(load_cluster(id.as_string(), inputs.clusters), ranks));
  }
  FigureTable table{
      fmt::format("Top-k of density {}, {} GPUs, at the costs in the authors' planner", density,
                  ranks),
      {{"device", "", 0},
       {"all-gather", "", 0},
       {"network", "", 0},
       {"layer-wise", "ms", 0},
       {"all at once", "ms", 0},
       {"OMGS-SGD", "ms", 0},
       {"groups", "", 0},
       {"optimal", "ms", 0},
       {"less than layer-wise", "%", 1},
       {"less than at once", "%", 1}},
      {}};
  GainsOverSingle over_once;

  GainRange over_better;
  for (const Node& node : root.at("devices").as_list()) {
    const Gpu device = gpu_from(node);
    for (const auto& [cluster, costs] : clusters) {
      for (const Workload& workload : workloads) {
        const OmgsOutcome outcome =
            outcome_of(profile_on(device, make_profile(workload, ranks, costs), density));
        const double layers = 1 - outcome.omgs / outcome.layer_wise;
        const double single = 1 - outcome.omgs / outcome.single;

        over_once.add(cluster, outcome);
        over_better.add(std::min(layers, single));
        table.rows.push_back(
            {device.name, cluster, workload.name, outcome.layer_wise / 1e6, outcome.single / 1e6,
             outcome.omgs / 1e6, static_cast<double>(outcome.buckets),
             outcome.optimal ? Cell(*outcome.optimal / 1e6) : Cell(), 100 * layers, 100 * single});
      }
    }
  }
  table.notes = {
      fmt::format("Against the better of both: {}.", over_better.text()),
      fmt::format("optimal: not computed beyond {} tensors.", kMaxOmgsTensorsForOptimum)};
  over_once.add_notes(table);
  return table;
}

}  // namespace

Reproduction reproduce_omgs(const PaperInputs& inputs) {
  const PaperConfig config("omgs", inputs.papers,
                           {"density", "ranks", "accelerator", "clusters", "devices", "networks",
                            "latency_ms", "published"});
  Reproduction paper = config.begin();
  paper.tables.push_back(planner_costs_table(config.root(), inputs));
  add_published_omgs(config, inputs, paper);
  paper.claims.push_back(config.claim("convergence", untested_convergence()));
  return paper;
}

}  // namespace mergewise
