// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/workload_compute.hpp"

#include "bench/core/device_kind.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/plan/time_model.hpp"
#include "bench/result/untimed.hpp"

#include <algorithm>
#include <map>
#include <string>

namespace mergewise {
namespace {

// Returns for each tensor the index of the layer that first uses it, for real GEMMs.
std::vector<std::size_t> layer_steps(const Workload& workload) {
  std::map<std::string, std::size_t> step_of;
  for (std::size_t i = 0; i < workload.layers.size(); ++i) {
    step_of.emplace(workload.layers[i].layer, i);
  }
  std::vector<std::size_t> steps;
  for (const WorkloadTensor& tensor : workload.tensors) {
    const auto found = step_of.find(tensor.layer);
    steps.push_back(found == step_of.end() ? 0 : found->second);
  }
  return steps;
}

// Returns the same for simulated compute. A layer's first step is that of its last tensor in ready
// order.
std::vector<std::size_t> tensor_steps(const Workload& workload) {
  const TimeModel times(times_of(workload));
  const std::size_t count = times.tensor_count();
  std::vector<std::size_t> steps;
  for (const std::size_t end : times.layer_ends()) steps.resize(end, count - end);
  return steps;
}

}  // namespace

std::unique_ptr<Compute> make_compute(Backend& backend, const Workload& workload, bool timed) {
  if (!timed) return backend.make_real_compute(workload.layers, workload.backward_layers);
  const TimeModel times(times_of(workload));
  std::vector<Nanoseconds> forward;
  std::vector<Nanoseconds> backward;
  for (std::size_t i = 0; i < workload.tensors.size(); ++i) {
    forward.push_back(times.forward(i));
    backward.push_back(times.backward(i));
  }
  std::ranges::reverse(forward);
  return backend.make_simulated_compute(std::move(forward), std::move(backward));
}

Iteration make_iteration(const Workload& workload, bool timed, int accumulation) {
  return {accumulation, timed ? tensor_steps(workload) : layer_steps(workload)};
}

std::unique_ptr<EagerHost> make_host(Backend& backend, const Workload& workload,
                                     const RunConfig::Compute& compute) {
  if (!compute.is_paced() || workload.layers.empty()) return nullptr;
  EagerHost::Costs costs{.forward_ns = std::vector<Nanoseconds>(workload.layers.size()),
                         .backward_ns = std::vector<Nanoseconds>(workload.tensors.size()),
                         .collective_ns = compute.pace.collective_ns};
  const std::vector<std::size_t> steps = layer_steps(workload);
  for (std::size_t i = 0; i < steps.size(); ++i) {
    if (workload.tensors[i].unused) continue;
    costs.forward_ns[steps[i]] += compute.pace.forward_ns;
    costs.backward_ns[i] = compute.pace.backward_ns;
  }
  return std::make_unique<EagerHost>(backend.make_simulated_compute({}, {}), std::move(costs));
}

void use_measured_times(Workload& workload, const Replayer::LayerTimes& times) {
  workload.times = TimesKind::kMeasured;
  workload.times_from = "real work on these ranks";
  workload.includes_slowdown = false;
  workload.forward_ns = 0;
  for (std::size_t i = 0; i < workload.tensors.size(); ++i) {
    WorkloadTensor& tensor = workload.tensors[i];
    tensor.backward_ns = times.backward_ns[i];
    tensor.forward_ns = 0;
    for (const std::size_t layer : workload.backward_layers[i]) {
      tensor.forward_ns += times.forward_steps_ns[layer];
    }
    workload.forward_ns += tensor.forward_ns;
  }
}

Workload overhead_probe(DType grad_dtype) {
  constexpr std::int64_t kSide = 64;
  Workload probe;
  probe.name = "bucket overhead";
  probe.grad_dtype = grad_dtype;
  for (int i = 0; i < 8; ++i) {
    const std::string name = std::to_string(i);
    probe.tensors.push_back(
        {name, name, {kSide, kSide}, kSide * kSide * size_of(grad_dtype), 0, 1e6});
  }
  return probe;
}

BackgroundLoad load_for(Backend& backend, const Connection& connection) {
  if (why_untimed(connection.flags)) return background_load(LoadSize::kTiny);
  if (!is_gpu(backend.device().id())) return background_load(LoadSize::kCpu);
  return gpu_background_load(backend.device(), [&backend](const BackgroundLoad& probe) {
    return backend.make_real_compute(probe.layers, probe.backward_layers);
  });
}

}  // namespace mergewise
