// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/fsdp/traced_settings.hpp"

#include "bench/plan/fsdp_schedule.hpp"
#include "bench/stats/summary.hpp"
#include "bench/strategies/size_rule.hpp"
#include "bench/tools/advice/sharding/switches.hpp"
#include "bench/tools/simulator/sharding/peak_memory.hpp"
#include "bench/tools/traces/reader/busy_time.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>

namespace mergewise {
namespace {

using Calls = std::vector<const TracedCollective*>;
constexpr Bytes kFloatBytes = 4;
constexpr std::int64_t kMaxRanks = 1'000'000;

/// FSDP's collectives in a step with at least one backward pass, by launch.
struct FsdpCalls {
  Calls gathers;
  Calls scatters;
  Calls all_reduces;
  Calls units;  // the reduce-scatters of the last micro-batch
  bool gathers_in_backward = false;

  explicit FsdpCalls(const TracedStep& step) {
    const TimeRange last = step.backward_passes.back();
    for (const TracedCollective& collective : step.others) {
      if (collective.kind == GroupKind::kReplicas) all_reduces.push_back(&collective);
      if (collective.kind != GroupKind::kShards) continue;
      (collective.gathers() ? gathers : scatters).push_back(&collective);
      if (collective.ready < last.first) continue;
      if (collective.scatters()) units.push_back(&collective);
      if (collective.gathers() && collective.ready < last.second) gathers_in_backward = true;
    }
  }

  /// Experts may be sharded in a group of their own, which the schedule does not have.
  [[nodiscard]] bool are_of_one_mesh() const {
    if (units.empty() || gathers.size() < units.size() || units[0]->group_size < 2 ||
        units[0]->group_size > kMaxRanks)
      return false;
    const auto fits = [&](const TracedCollective* collective) {
      return collective->bytes > 0 && collective->group == units[0]->group;
    };
    return std::ranges::all_of(gathers, fits) && std::ranges::all_of(scatters, fits);
  }
  [[nodiscard]] double elements() const {
    double sum = 0;
    for (const TracedCollective* unit : units)
      sum += static_cast<double>(unit->bytes) / static_cast<double>(unit->element_bytes);
    return sum;
  }
  /// The first forward pass gathers each unit once. Frozen parameters are gathered too.
  [[nodiscard]] double parameter_bytes() const {
    double sum = 0;
    for (std::size_t i = 0; i < units.size(); ++i) sum += static_cast<double>(gathers[i]->bytes);
    return sum * static_cast<double>(units[0]->group_size);
  }
};

/// Returns the mean transfers by their sizes times `scale`. Smaller ones are taken to have no
/// latency.
CostModel cost_of_calls(const Calls& calls, double scale = 1) {
  std::map<Bytes, std::vector<Nanoseconds>> times{{1, {0}}};
  for (const TracedCollective* collective : calls) {
    times[std::max<Bytes>(std::llround(scale * static_cast<double>(collective->bytes)), 2)]
        .push_back(collective->wire.second - collective->wire.first);
  }
  MeasuredCost cost;
  for (const auto& [bytes, of_size] : times) cost.points.emplace_back(bytes, mean(of_size));
  return cost;
}

/// It leaves `reshard_after_backward` to traced_plan().
Sharding sharding_in(const FsdpCalls& calls, const RankTrace& rank, int micro_batches) {
  Sharding sharding;
  const TracedCollective& unit = *calls.units[0];
  sharding.shard_ranks = static_cast<int>(unit.group_size);
  sharding.param_dtype = rank.has_loss_scale ? DType::kFloat16 : DType::kBfloat16;
  if (unit.element_bytes == 2) sharding.reduce_dtype = sharding.param_dtype;
  if (calls.gathers[0]->element_bytes == kFloatBytes) sharding.param_dtype = DType::kFloat32;
  sharding.reshard_after_forward = calls.gathers_in_backward;
  if (!calls.all_reduces.empty()) {
    const std::int64_t named = calls.all_reduces[0]->group_size;
    sharding.replicas = static_cast<int>(std::clamp<std::int64_t>(
        named > 0 ? named : rank.world_size.value_or(0) / unit.group_size, 2, kMaxRanks));
    if (calls.all_reduces.size() < calls.scatters.size())
      sharding.gradient_sync = GradientSync::kAllReduceLast;
  }
  if (micro_batches > 1 && calls.scatters.size() == calls.units.size())
    sharding.gradient_sync = GradientSync::kLast;
  return sharding;
}

/// Each unit becomes a tensor, with the compute before its reduce-scatter.
Profile profile_of_units(const FsdpCalls& calls, const TracedStep& step, const Sharding& sharding) {
  const detail::BusyTime compute(difference(step.compute, step.uncovered));
  Profile profile;
  profile.ranks = sharding.shard_ranks;
  profile.accumulation = static_cast<int>(step.backward_passes.size());
  Nanoseconds before = step.start;
  for (const auto& [begin, end] : step.backward_passes) {
    profile.forward_ns += compute.within(before, begin) / profile.accumulation;
    before = end;
  }
  before = step.backward_passes.back().first;
  for (const TracedCollective* unit : calls.units) {
    ProfileTensor& tensor = profile.tensors.emplace_back();
    tensor.bytes = unit->bytes / unit->element_bytes * kFloatBytes;
    tensor.backward_ns = compute.within(before, unit->ready);
    before = unit->ready;
  }
  MeshCosts& mesh = profile.meshes[sharding.shard_ranks];
  // The schedule derives the size of an all-gather from the unit's gradients.
  mesh.all_gather = cost_of_calls(
      calls.gathers, calls.elements() * static_cast<double>(size_of(sharding.param_dtype)) /
                         calls.parameter_bytes());
  mesh.reduce_scatter = cost_of_calls(calls.scatters);
  mesh.all_reduce = cost_of_calls(calls.all_reduces);
  constexpr Bytes kLarge = Bytes{1} << 30;
  const Bytes sent = WireFormat(compressor_spec("int8"), kFloatBytes).wire_bytes(kLarge, 1);
  mesh.quantized["int8"] = cost_of_calls(calls.all_reduces, kLarge / static_cast<double>(sent));
  profile.all_gather.emplace().beside_compute = mesh.all_gather;
  profile.reduce_scatter.emplace().beside_compute = mesh.reduce_scatter;
  return profile;
}

/// Returns the plan whose schedule has the traced numbers of collectives, within a tenth.
std::optional<MergePlan> traced_plan(const TimeModel& model, const FsdpCalls& calls,
                                     const Sharding& sharding) {
  std::vector<std::size_t> ends(calls.units.size());
  std::ranges::iota(ends, std::size_t{1});
  MergePlan plan = reduce_scatter_all_gather_plan("fsdp", ends, std::vector<Bytes>(ends.size()));
  plan.sharded = true;
  plan.sharding = sharding;
  // A root unit is gathered first, and is one of the last two to be reduced.
  const auto distance_from_root = [&](std::size_t unit) {
    return std::abs(static_cast<double>(model.bytes(unit)) / kFloatBytes / calls.elements() -
                    static_cast<double>(calls.gathers[0]->bytes) * sharding.shard_ranks /
                        calls.parameter_bytes());
  };
  std::size_t root = ends.size() - 1;
  if (root > 0 && distance_from_root(root - 1) < distance_from_root(root)) --root;
  std::optional<MergePlan> best;
  std::int64_t least = (std::ssize(calls.gathers) + std::ssize(calls.scatters)) / 10 + 1;
  for (const bool reshards : {true, false}) {
    for (const bool has_root : {false, true}) {
      plan.sharding->reshard_after_backward = reshards;
      plan.groups[root].in_root = has_root;
      auto traffic = predict_fsdp(model, plan, false).traffic;
      const std::int64_t off =
          std::abs(traffic[Collective::kAllGather].calls - std::ssize(calls.gathers)) +
          std::abs(traffic[Collective::kReduceScatter].calls - std::ssize(calls.scatters));
      if (off >= least) continue;
      least = off;
      best = plan;
    }
  }
  return best;
}

/// The traced setting is the first. FSDP1 cannot keep parameters between micro-batches.
std::vector<Sharding> settings_beyond(const Sharding& traced, bool accumulates, bool fsdp2) {
  Sharding plain{traced.param_dtype, traced.reduce_dtype, traced.shard_ranks, traced.replicas};
  std::vector<Sharding> all{traced};
  for (const char* compressor : {"none", "int8"}) {
    plain.compressor = compressor;
    for (const Sharding& switches :
         all_switches(plain, {accumulates, false, plain.compressor == "none"})) {
      const bool undoes = (switches.reshard_after_forward && !traced.reshard_after_forward) ||
                          (switches.reshard_after_backward && !traced.reshard_after_backward) ||
                          switches.gradient_sync < traced.gradient_sync;
      const bool exists =
          fsdp2 || (switches.reshard_after_backward == traced.reshard_after_backward &&
                    switches.gradient_sync != GradientSync::kAllReduceLast);
      if (switches != traced && !undoes && exists) all.push_back(switches);
    }
    if (traced.replicas == 1 || !fsdp2) break;
  }
  return all;
}

/// Returns what a setting holds beyond FSDP's default.
PeakMemory kept_by(const Sharding& sharding, const FsdpCalls& calls) {
  PeakMemory memory;
  if (!sharding.reshard_after_forward || !sharding.reshard_after_backward)
    memory.gathered_parameters = calls.parameter_bytes();
  if (sharding.gradient_sync != GradientSync::kAlways) {
    memory.unsharded_gradients =
        calls.elements() * static_cast<double>(size_of(sharding.reduce_dtype)) /
        (sharding.gradient_sync == GradientSync::kLast ? 1 : sharding.shard_ranks);
  }
  return memory;
}

Candidate untimed_candidate(const Sharding& sharding, const Sharding& traced,
                            const FsdpCalls& calls, double device_memory) {
  constexpr double kStateBytes = 16;  // An fp32 weight has a gradient and Adam's two moments.
  Candidate candidate{FsdpSetting{sharding, traced.reduce_dtype}};
  PeakMemory memory = kept_by(sharding, calls);
  const double least = memory.needed() + kStateBytes * calls.elements() / traced.shard_ranks;
  const PeakMemory before = kept_by(traced, calls);
  // Parameters that stay after only one of the passes need not be there at the peak.
  if (sharding.reshard_after_forward == traced.reshard_after_forward &&
      sharding.reshard_after_backward == traced.reshard_after_backward)
    memory.gathered_parameters = 0;
  memory.unsharded_gradients =
      std::max(memory.unsharded_gradients - before.unsharded_gradients, 0.0);
  candidate.fits =
      device_memory <= 0 || memory.needed() == 0 || least <= kUsableMemory * device_memory;
  candidate.added_bytes = memory.needed();
  return candidate;
}

double calls_in(const FsdpStep& step) {
  double calls = 0;
  for (const auto& [collective, traffic] : step.traffic)
    calls += static_cast<double>(traffic.calls);
  return calls;
}

}  // namespace

TracedSettings traced_settings(const RankTrace& rank, const TracedStep& step, Nanoseconds duration,
                               Nanoseconds exposed) {
  if (step.backward_passes.empty()) return {};
  TracedSettings found{{}, static_cast<int>(step.backward_passes.size())};
  const FsdpCalls calls(step);
  if (!calls.are_of_one_mesh()) return found;
  Sharding traced = sharding_in(calls, rank, found.micro_batches);
  const TimeModel model(profile_of_units(calls, step, traced));
  std::optional<MergePlan> plan = traced_plan(model, calls, traced);
  if (!plan) return found;
  traced = plan->sharding.value();
  // A job overlaps less than the schedule if it lacks prefetching, and with Gloo not at all. The
  // other settings are taken to miss the same fraction of the possible overlap.
  const FsdpStep before = predict_fsdp(model, *plan, false);
  const Timeline& base = before.timeline;
  const auto hidden = [](const Timeline& timeline) {
    return timeline.comm_busy_ns - timeline.exposed_ns;
  };
  const double missed =
      std::clamp((exposed - base.exposed_ns) / std::max(hidden(base), 1.0), 0.0, 1.0);
  const auto exposed_in = [&](const Timeline& timeline) {
    return timeline.exposed_ns + missed * hidden(timeline);
  };
  const double scale = std::min(exposed / std::max(exposed_in(base), 1.0), 1.0);
  for (const Sharding& sharding :
       settings_beyond(traced, found.micro_batches > 1, rank.names_fsdp2)) {
    plan->sharding = sharding;
    const FsdpStep after = predict_fsdp(model, *plan, false);
    const Nanoseconds gain = scale * (exposed_in(base) - exposed_in(after.timeline)) +
                             step.fsdp_overhead * (1 - calls_in(after) / calls_in(before));
    found.candidates.push_back(untimed_candidate(sharding, traced, calls, rank.device_memory));
    found.candidates.back().step_ns = duration - std::min(gain, exposed);
  }
  return found;
}

}  // namespace mergewise
