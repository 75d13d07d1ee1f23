// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/simulation/step_fit.hpp"

#include "bench/analysis/advice/bucket_caps.hpp"
#include "bench/analysis/simulation/sharded_candidates.hpp"
#include "bench/analysis/simulation/simulated_advice.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/strategies/fsdp.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

// No step depends on the rate of a link this fast.
constexpr double kUnlimitedGbps = 1e6;
// A fitted value that is this many times off is no error of the model any more.
constexpr double kImplausibleFactor = 4;

// Returns the positive number at which `is_too_small` turns false, or else the nearer limit.
template <typename Predicate>
double turning_point(double low, double high, const Predicate& is_too_small) {
  while (high > low * (1 + 1e-8)) {
    const double middle = std::sqrt(low * high);
    (is_too_small(middle) ? low : high) = middle;
  }
  return high;
}

void scale_layer_times(Profile& profile, double factor) {
  profile.forward_ns *= factor;
  for (ProfileTensor& tensor : profile.tensors) {
    tensor.backward_ns *= factor;
    if (tensor.forward_ns) *tensor.forward_ns *= factor;
  }
}

std::string gbps_text(double gbps) {
  return gbps < 100 ? fmt::format("{:.3g} Gbit/s", gbps) : fmt::format("{:.0f} Gbit/s", gbps);
}

class StepFitter {
 public:
  StepFitter(Simulation& simulation, const SimulateConfig& config)
      : simulation_(simulation),
        hardware_(config.hardware.value_or(HardwareConfig{})),
        measured_(config.measured),
        given_(simulation.networks.front().cluster),
        ranks_(simulation.ranks.front()),
        spans_nodes_(ranks_ > given_.gpus_per_node),
        baseline_(find_baseline()) {}

  void fit() {
    if (measured_.compute_ms) fit_compute(*measured_.compute_ms * 1e6);
    if (measured_.step_ms) fit_step(*measured_.step_ms * 1e6);
    if (simulation_.workloads.size() > 1) {
      sentences_.push_back(fmt::format("The measured times are taken for those of {}.",
                                       simulation_.workloads.front().profile.name));
    }
    simulation_.fit.text = join(sentences_, " ");
  }

 private:
  // The fitted rate replaces measured costs too. The kind of link and its slowdown stay.
  [[nodiscard]] Cluster at_rate(Cluster cluster, double gbps) const {
    if (!spans_nodes_ && !cluster.node) return cluster;
    if (spans_nodes_) {
      const LinkKind kind = transport_of(cluster);
      cluster.line_gbps = line_gbps_of(cluster);
      if (!cluster.has_network || cluster.published()) {
        const Nanoseconds usual = link_of(kind, gbps).alpha_ns;
        cluster.network.alpha_ns = 1e3 * hardware_.network_latency_us.value_or(usual / 1e3);
      }
      cluster.transport = kind;
      cluster.has_network = true;
    } else {
      cluster.node_link = node_link_of(cluster);
    }
    (spans_nodes_ ? cluster.network : cluster.node.value()).beta_ns_per_byte = 8 / gbps;
    cluster.all_reduce = cluster.all_gather = cluster.reduce_scatter = cluster.all_to_all = {};
    cluster.measurements.clear();
    return cluster;
  }

  [[nodiscard]] SimulatedNetwork network_with(const Cluster& cluster) const {
    return {cluster, 0, simulation_.networks.front().kernels};
  }

  [[nodiscard]] Scenario scenario_of(const SimulatedWorkload& workload,
                                     const SimulatedNetwork& network) const {
    static const ChoiceConfig kNone{"none", {}};
    return {&workload, &kNone, &network, ranks_, &simulation_.strategies};
  }

  // The user runs FSDP if DDP does not fit, or if only FSDP is named or has options.
  [[nodiscard]] Setting find_baseline() const {
    const SimulatedNetwork network = network_with(at_rate(given_, kUnlimitedGbps));
    const Scenario scenario = scenario_of(simulation_.workloads.front(), network);
    const TimeModel model(profile_of(scenario));
    const Candidate ddp = candidates_of(simulation_, scenario, model, {.search = false}).at(0);
    const auto evidence_for = [&](const char* id) {
      const auto found = std::ranges::find(simulation_.strategies, id, &ChoiceConfig::id);
      const bool is_named = found != simulation_.strategies.end();
      return std::pair(is_named, is_named && !found->options.values().empty());
    };
    if (ddp.fits && evidence_for(kDdpBaseline) >= evidence_for("fsdp")) return ddp.setting;
    return FsdpSetting{present_sharding(scenario, training_of(simulation_, scenario))};
  }

  [[nodiscard]] Profile profile_on(const Cluster& cluster, double factor) const {
    const SimulatedNetwork network = network_with(cluster);
    Profile profile = profile_of(scenario_of(simulation_.workloads.front(), network));
    scale_layer_times(profile, factor);
    return profile;
  }

  [[nodiscard]] Timeline baseline_step(const Profile& profile) const {
    const TimeModel model(profile);
    if (const auto* fsdp = std::get_if<FsdpSetting>(&baseline_)) {
      return predict_fsdp(model, fsdp_plan(model, fsdp->sharding), false).timeline;
    }
    return predict(model,
                   plan_from_ends(kDdpBaseline, ends_of(model, std::get<DdpSetting>(baseline_)),
                                  model.collective()));
  }

  [[nodiscard]] Nanoseconds step_on(const Cluster& cluster, double factor = 1) const {
    return baseline_step(profile_on(cluster, factor)).iteration_ns;
  }

  [[nodiscard]] double rate_for(const Cluster& cluster, Nanoseconds step) const {
    return turning_point(1e-6, kUnlimitedGbps,
                         [&](double gbps) { return step_on(at_rate(cluster, gbps)) > step; });
  }

  void scale_workloads(double factor) {
    for (SimulatedWorkload& workload : simulation_.workloads) {
      scale_layer_times(workload.profile, factor);
      workload.times_from += fmt::format(", times {:.4g} to match a measured step", factor);
    }
    sentences_.push_back(
        fmt::format("The layer times are multiplied by {:.3g} to match your measurement.", factor));
  }

  // The step without communication has checkpointing and the update, but fills no buckets.
  void fit_compute(Nanoseconds measured) {
    const auto compute = [&](double factor) {
      Profile profile = profile_on(at_rate(given_, kUnlimitedGbps), factor);
      profile.pack = profile.unpack = CostModel();
      profile.bucket_overhead_ns = profile.bucket_copy_ns_per_byte = 0;
      return baseline_step(profile).compute_ns;
    };
    const Nanoseconds update = compute(0);
    const Nanoseconds layers = compute(1) - update;
    if (layers <= 0) {
      simulation_.fit.doubt = "The model has no layer times, so the measured compute is not used.";
      return;
    }
    scale_workloads(std::max(measured - update, 0.0) / layers);
    for (SimulatedWorkload& workload : simulation_.workloads)
      workload.profile.includes_slowdown = workload.profile.measured_on_cpu = false;
  }

  void fit_step(Nanoseconds step) {
    if (ranks_ == 1) {
      if (!measured_.compute_ms) fit_compute(step);
      simulation_.fit.doubt =
          "The measured step is that of one GPU, so it determines no link's rate.";
      return;
    }
    if (!measured_.compute_ms && step_on(at_rate(given_, kUnlimitedGbps)) > step) {
      fit_layers_to(step);
      return;
    }
    if (spans_nodes_ && !given_.has_network && !given_.transport) choose_transport(step);
    const double gbps = rate_for(given_, step);
    set_rate(gbps, step);
    const bool shards = std::holds_alternative<FsdpSetting>(baseline_);
    sentences_.push_back(
        fmt::format("{}'s measured step on {} GPUs gives {} {}.", shards ? "FSDP" : "DDP", ranks_,
                    spans_nodes_ ? "the network" : "the node's link",
                    gbps < kUnlimitedGbps ? "a rate of " + gbps_text(gbps) : "an unlimited rate"));
    simulation_.fit.doubt = doubt_about(gbps);
  }

  // No rate explains a step that is shorter than the modeled compute, so that must be too long.
  void fit_layers_to(Nanoseconds step) {
    const bool has_rate = given_.has_network || !spans_nodes_;
    if (!has_rate || step_on(given_, 0) > step) set_rate(kUnlimitedGbps, step);
    const Cluster& cluster = simulation_.networks.front().cluster;
    scale_workloads(
        turning_point(1e-6, 1, [&](double factor) { return step_on(cluster, factor) < step; }));
    simulation_.fit.doubt =
        "The measured step is shorter than any rate explains, so its share of communication is "
        "unknown. Add `--compute-ms`, or run `mergewise diagnose` on a trace.";
  }

  // Without a given rate, the fitted one tells which transport is the usual one.
  void choose_transport(Nanoseconds step) {
    given_.transport = usual_transport(rate_for(given_, step));
    SimulatedNetwork& network = simulation_.networks.front();
    network.cluster.transport = given_.transport;
    for (AssumedLink& link : network.assumed) {
      if (link.other == given_.transport) link.other = LinkKind::kTcp;
      link.cluster.transport = connects_nodes(link.other) ? link.other : given_.transport;
    }
  }

  void set_rate(double gbps, Nanoseconds step) {
    std::vector<SimulatedNetwork>& networks = simulation_.networks;
    for (SimulatedNetwork& network : networks) {
      const bool is_measured = network.cluster.name == given_.name;
      for (AssumedLink& link : network.assumed) {
        link.cluster = at_rate(link.cluster, is_measured ? rate_for(link.cluster, step) : gbps);
      }
      network.cluster = at_rate(network.cluster, gbps);
      if (spans_nodes_) network.gbps = std::stod(fmt::format("{:.3g}", gbps));
    }
    (spans_nodes_ ? simulation_.fit.network_rate : simulation_.fit.node_rate) = true;
  }

  [[nodiscard]] std::string doubt_about(double gbps) const {
    // Without a given rate, any from gigabit Ethernet to eight adapters of 800 Gbit/s is plausible.
    double usual = 1;
    double highest = 6400;
    if (!spans_nodes_) {
      usual = 8 / given_.node.value().beta_ns_per_byte;
      highest = kImplausibleFactor * usual;
    } else if (given_.has_network) {
      usual = achieved_gbps(transport_of(given_), line_gbps_of(given_));
      highest = 1.25 * line_gbps_of(given_);
    }
    if (gbps <= highest && gbps * kImplausibleFactor >= usual) return "";
    return fmt::format(
        "The fitted rate is implausibly {} for this link, so the cause may be elsewhere, such as "
        "in {}. {} `mergewise diagnose` on a trace.",
        gbps > highest ? "high" : "low",
        gbps > highest ? "the assumed batch, accumulation or gradients' type"
                       : "the data loader or a slow rank",
        measured_.compute_ms ? "Run" : "Add `--compute-ms`, or run");
  }

  Simulation& simulation_;
  HardwareConfig hardware_;
  MeasuredSteps measured_;
  Cluster given_;  // the first cluster, before the fit
  int ranks_;
  bool spans_nodes_;
  Setting baseline_;
  std::vector<std::string> sentences_;
};

}  // namespace

void fit_measured_steps(Simulation& simulation, const SimulateConfig& config) {
  if (config.measured != MeasuredSteps{}) StepFitter(simulation, config).fit();
}

}  // namespace mergewise
