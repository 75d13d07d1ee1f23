// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/testbed.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/device_rules.hpp"
#include "bench/measure/cluster_check/cpu_need.hpp"
#include "bench/measure/cluster_check/rank_facts.hpp"
#include "bench/measure/run/stop_signals.hpp"
#include "bench/result/cpu_info.hpp"
#include "bench/result/environment.hpp"
#include "bench/result/untimed.hpp"
#include "bench/runtime/backend/gpu_variables.hpp"
#include "bench/runtime/backend/workload_compute.hpp"
#include "bench/runtime/replay/exchange.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

// One rank with such a variable delays all others, and a launcher may set it on some hosts only.
// Only rank 0 gets the findings.
std::vector<Finding> disturbing_variables(ControlPlane& control, const HostList& hosts) {
  const auto all = gather_json(control, nlohmann::json(own_gpu_variables()));
  std::vector<Finding> findings;
  for (std::size_t rank = 0; rank < std::min(all.size(), hosts.of_rank.size()); ++rank) {
    for (const Finding& own : variable_findings(all[rank].get<GpuVariables>())) {
      auto same = std::ranges::find(findings, own.text, &Finding::text);
      if (same == findings.end()) same = findings.insert(same, own);
      add_if_new(same->hosts, std::string(hosts.name_of_rank(rank)));
    }
  }
  return findings;
}

std::string not_used_in(const CaseSet& set, const RunConfig::Nccl& nccl,
                        const Communicator& communicator) {
  if (!nccl.register_buffers || set.compressor.id == "none") return communicator.not_used();
  return "register_buffers not used because compressed messages lie in buffers of their own";
}

// Ranks that take no part plan the same cases, so all get the answer of rank 0.
std::map<Collective, std::string> refused_collectives(ControlPlane& control,
                                                      Communicator* communicator) {
  const RefusedHalves own = communicator ? communicator->refused_halves() : RefusedHalves{};
  std::map<Collective, std::string> refused{
      {Collective::kReduceScatter, control.broadcast(own.reduce_scatter)},
      {Collective::kAllGather, control.broadcast(own.all_gather)}};
  std::erase_if(refused, [](const auto& entry) { return entry.second.empty(); });
  return refused;
}

}  // namespace

Testbed::Testbed(const RunSettings& run, ControlPlane& all, NetworkOptions network, Backend& own)
    : settings(run),
      control(all, run.config.placement),
      backend(own),
      progress(all.rank() == 0),
      network_(std::move(network)) {
  network_.all_pairs = any_in_two_rounds(run.config.compressors);
}

void Testbed::check_memory() {
  const std::vector<CaseSet> sets = list_sets(settings);
  for (const int of_job : settings.config.ranks) {
    const int ranks = settings.config.running_ranks(of_job);
    control.choose(ranks);
    for (const CaseSet& set : sets) {
      if (set.ranks() != of_job) continue;
      try {
        check_memory(gradient_memory(settings, set), least_layers(settings, *set.job), ranks);
      } catch (const BackendError& error) {
        throw BackendError(fmt::format("workload '{}': {}", set.job->workload.name, error.what()));
      }
    }
  }
  control.barrier();
}

void Testbed::check_memory(const GradientMemory& gradients, const std::vector<LayerWork>& layers,
                           int ranks) {
  if (control.rank() >= ranks) return;
  backend.check_memory(layers, gradients.replay, control.chosen_on_this_machine());
  backend.check_memory({}, gradients.calibration, control.chosen_on_this_machine());
}

void Testbed::connect(int ranks, Nanoseconds time_ns) {
  const RunConfig& config = settings.config;
  control.choose(ranks);
  announce(fmt::format("connecting {}", counted(ranks, "rank")));
  // A link has the same costs in all sets of these ranks, whereas each set brings its named
  // network.
  const JobShape& shape = *std::ranges::find(settings.shapes, ranks, &JobShape::running_ranks);
  const int calibrated_ranks = shape.has_link() ? shape.ranks : ranks;
  std::optional<HeldNetwork> held;
  if (config.holds_collectives()) held = shape.has_link() ? held_network(shape) : HeldNetwork();
  const auto connection = [&](const RunConfig::Nccl& nccl) {
    backend.set_nccl_options(nccl);
    return backend.connect(control, ranks, network_, held);
  };
  sweep_.clear();
  RankGroup& group = groups_.emplace_back();
  group.ranks = calibrated_ranks;
  group.grad_dtype = config.grad_dtype;
  group.places = control.chosen_places();
  // A modeled network knows nothing of these hosts, so the exchange of int8 and int4 is flat on it.
  if (held) std::ranges::fill(group.places, "");
  group.connection = connection(gpu_options(config).nccl);
  if (settings.on_gpus()) group.refused = refused_collectives(control, group.communicator());
  site_ = {control.chosen_hosts(), list_hosts(control, ranks), group.connection.flags};
  // The flag of an emulated link already says that no network was measured.
  if (!held && ranks > 1 && control.chosen_share_a_host()) site_.flags.add(Flag::kOneHost);
  if (oversubscribed(ranks)) site_.flags.add(Flag::kOversubscribed);
  site_.neighbours = survey_neighbours(control, backend, network_, site_.host_list,
                                       group.connection, time_ns, stop_requested);
  if (settings.on_gpus()) {
    std::ranges::move(disturbing_variables(control, site_.host_list),
                      std::back_inserter(site_.neighbours.findings));
  }
  for (const RunConfig::Nccl& nccl : config.nccl_sweep)
    sweep_.push_back(can_be_swept(config, nccl, ranks) ? connection(nccl) : Connection{});
}

bool Testbed::oversubscribed(int ranks) {
  const auto all = gather_json(control, {control.machine(), cpu_affinity(), usable_cpu_count()});
  std::vector<RankCpus> cpus;
  for (std::size_t rank = 0; rank < std::min(all.size(), static_cast<std::size_t>(ranks)); ++rank)
    cpus.push_back({all[rank][0], site_.host_list.name_of_rank(rank), all[rank][1], all[rank][2]});
  const int threads = settings.real_compute ? backend.compute_threads() : 0;
  const bool is_short = !cpu_shortages(cpus, cpus_per_rank(settings.on_gpus(), threads)).empty();
  return from_rank0(control, int{is_short}) != 0;
}

bool Testbed::has_clock() const { return !why_untimed(site_.flags); }

Site Testbed::site_of(const CaseSet& set, const Profile& profile) {
  Site site = site_;
  if (set.shape.held) site.flags.add(Flag::kLinkEmulated);
  if (set.ranks() == 1) site.flags.add(Flag::kOneRank);
  site.topology = group().topology(set.compressor);
  if (const Communicator* const communicator = group().communicator()) {
    site.communicator = communicator->description();
    site.not_used = not_used_in(set, gpu_options(settings.config).nccl, *communicator);
  }
  // Given costs may have been calibrated with a flat exchange where these hosts need a hierarchical
  // one, or the reverse.
  const bool has_rounds =
      set.compressor.id != "none" && profile.compressors.at(set.compressor.id).rounds;
  if (set.job->costs.all_reduce && site.topology.hierarchical() != has_rounds) {
    if (!site.not_used.empty()) site.not_used += "; ";
    site.not_used +=
        has_rounds
            ? "flat costs not used because the profile has 'rounds', as for a hierarchical exchange"
            : "hierarchical costs not used because the profile has only flat ones";
  }
  return site;
}

Replay Testbed::make_replay(const CaseSet& set) {
  if (group().communicator() == nullptr) return {};
  return replay_over(set, make_compute(backend, set.job->workload, !settings.real_compute),
                     group().connection, gpu_options(settings.config).nccl);
}

Replay Testbed::replay_over(const CaseSet& set, std::shared_ptr<Compute> compute,
                            const Connection& connection, const RunConfig::Nccl& nccl) {
  Replay replay{.compute = std::move(compute), .link = connection.link.get()};
  if (connection.link) {
    connection.link->hold_to(held_network(set.shape, set.waits().value_or(LinkWaits{})));
  } else if (set.waits()) {
    backend.set_nccl_options(nccl);
    replay.slowed = backend.slow_down(*connection.network, *set.waits());
  }
  std::optional<SimulatedKernels> kernels;
  if (set.simulated_cost)
    kernels = SimulatedKernels{*set.simulated_cost, backend.make_simulated_compute({}, {})};
  if (set.spec.bits != 0) {
    replay.block_compressor = backend.make_block_compressor(set.spec);
  } else if (set.compressor.id != "none") {
    replay.stream_compressor = backend.make_compressor(set.spec);
  }
  const LoadedWorkload& job = *set.job;
  const Buffers in_place = nccl.merge == MergeMode::kGroupCall ? Buffers::kApart : Buffers::kSlice;
  replay.replayer = std::make_unique<Replayer>(
      backend.device(), replay.slowed ? *replay.slowed : *connection.communicator(),
      *replay.compute, job.tensor_bytes(), settings.copies_buckets ? Buffers::kCopy : in_place,
      backend.make_bucket_hook(control),
      make_iteration(job.workload, !settings.real_compute, settings.config.accumulation),
      Compression{replay.stream_compressor.get(), job.vectors(), replay.block_compressor.get(),
                  group().topology(set.compressor), std::move(kernels), set.ranks()},
      job.workload.grad_dtype);
  replay.replayer->set_host(make_host(backend, job.workload, settings.config.compute));
  if (set.streams.needs_high_priority_stream())
    replay.replayer->set_high_priority_stream(backend.make_high_priority_stream());
  const RangeLevel level =
      settings.config.is_profiled ? RangeLevel::kBuckets : settings.config.nvtx;
  replay.replayer->set_ranges(Ranges(level, control.rank()));
  return replay;
}

std::vector<Replay> Testbed::add_swept_cases(PlannedSet& set, const Replay& replay) {
  const RunConfig& config = settings.config;
  const char* const reason = config.emulates_peers()
                                 ? "not used because NCCL sends nothing over an emulated link"
                                 : "not used because one rank sends nothing: add a 'link'";
  const std::vector<PlannedStrategy> unswept = set.strategies;
  std::vector<Replay> replays(sweep_.size());
  for (std::size_t i = 0; i < sweep_.size(); ++i) {
    const RunConfig::Nccl& nccl = config.nccl_sweep[i];
    SweptCase swept{i, changes_of(nccl, gpu_options(config).nccl)};
    if (const Communicator* const communicator = sweep_[i].communicator()) {
      replays[i] = replay_over(set.asked, replay.compute, sweep_[i], nccl);
      swept.communicator = communicator->description();
      swept.not_used = not_used_in(set.asked, nccl, *communicator);
    }
    for (PlannedStrategy strategy : unswept) {
      strategy.swept = swept;
      if (can_be_swept(config, nccl, ranks())) {
        set.strategies.push_back(std::move(strategy));
      } else {
        set.left_out.push_back({std::move(strategy), reason});
      }
    }
  }
  return replays;
}

void Testbed::announce(const std::string& phase) {
  control.set_phase(phase);
  progress.show(phase, "", 0);
}

std::string unsupported_topology(const RunSettings& settings, ControlPlane& control) {
  const RunConfig& config = settings.config;
  if (!any_in_two_rounds(config.compressors) || config.networks) return "";
  PlacedRanks placed(control, settings.config.placement);
  for (const int ranks : config.ranks) {
    placed.choose(config.running_ranks(ranks));
    std::vector<std::string> places = placed.chosen_places();
    if (config.link) std::ranges::fill(places, "");
    std::string why = unsupported_topology(config.compressors, places);
    if (!why.empty()) return why;
    for (const ChoiceConfig& choice : config.compressors) {
      if (config.compute.simulated_compressors &&
          choose_topology(compressor_spec(choice.id, choice.options), places).hierarchical())
        return fmt::format(
            "the hierarchical exchange of '{}' has no simulated kernels: give it the option "
            "`topology: flat`",
            choice.id);
    }
  }
  return "";
}

}  // namespace mergewise
