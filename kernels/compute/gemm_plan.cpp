// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/gemm_plan.hpp"

#include "bench/core/error.hpp"
#include "kernels/compute/operand_places.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

namespace mergewise {
namespace {

constexpr Bytes kFloat = static_cast<Bytes>(sizeof(float));
// Each swept float is read once and written once.
constexpr Bytes kSweptTraffic = 2 * kFloat;

GemmCall make_gemm_call(const LayerWork& work, const Gemm& gemm, std::int64_t min_rows) {
  constexpr std::int64_t kLargest = std::numeric_limits<int>::max();
  if (std::max({gemm.m, gemm.n, gemm.k, gemm.count}) > kLargest) {
    throw UnsupportedError(
        fmt::format("layer {}: {} x {} x {}, its GEMM, done {} times, is beyond what BLAS can "
                    "take (2^31 - 1 of each); use a smaller batch (--batch), or compute mode timed",
                    work.layer, gemm.m, gemm.n, gemm.k, gemm.count));
  }
  GemmCall call;
  call.m = static_cast<int>(gemm.m);
  call.n = static_cast<int>(gemm.n);
  call.k = static_cast<int>(gemm.k);
  call.count = gemm.count;
  const std::int64_t stored_rows = work.input_elements / gemm.count / gemm.k;
  call.block_rows = static_cast<int>(std::min(gemm.m, std::max(stored_rows, min_rows)));
  if (work.kind == LayerKind::kAttention) {
    // A fused attention never stores the scores of all heads. This many fill any GPU.
    constexpr std::int64_t kStoredScores = std::int64_t{1} << 26;
    call.reused = std::clamp<std::int64_t>(
        kStoredScores / std::max(call.x_floats(), call.y_floats()), 1, call.count);
  }
  return call;
}

// Returns the GEMMs of the weight gradient and the input gradient, in LayerWork's order.
std::vector<GemmCall> backward_gemms(const std::vector<GemmCall>& forward, const LayerWork& work) {
  std::vector<GemmCall> backward;
  for (auto gemm_call = forward.rbegin(); gemm_call != forward.rend(); ++gemm_call) {
    GemmCall call = *gemm_call;
    call.role = GemmRole::kWeightGradient;
    if (work.weight_gradient) backward.push_back(call);
    call.role = GemmRole::kInputGradient;
    if (work.input_gradient) backward.push_back(call);
  }
  return backward;
}

void add_gemms(const LayerWork& work, std::int64_t min_rows, GemmPass& forward,
               GemmPass& backward) {
  for (const Gemm& gemm : work.forward) {
    if (gemm.m <= 0 || gemm.n <= 0 || gemm.k <= 0 || gemm.count <= 0) continue;
    forward.gemms.push_back(make_gemm_call(work, gemm, min_rows));
  }
  backward.gemms = backward_gemms(forward.gemms, work);
}

void add_lookups(const LayerWork& work, GemmPass& forward, GemmPass& backward) {
  TableLookup lookup;
  lookup.width = work.row_elements;
  lookup.rows = work.parameters / lookup.width;
  lookup.positions = work.output_elements / lookup.width;
  forward.lookup = lookup;
  lookup.scatter = true;
  if (work.weight_gradient) backward.lookup = lookup;
}

// If the number of activations is unknown, it is taken to be the number of floats moved.
MemorySweep make_sweep(Bytes traffic, std::int64_t read, std::int64_t written) {
  const std::int64_t moved = traffic / kSweptTraffic;
  return {moved, read > 0 ? std::min(moved, read) : moved,
          written > 0 ? std::min(moved, written) : moved};
}

void add_sweeps(const LayerWork& work, GemmPass& forward, GemmPass& backward) {
  const std::int64_t inputs = work.input_elements;
  const std::int64_t outputs = work.output_elements;
  forward.sweep = make_sweep(work.forward_bytes, inputs, outputs);
  backward.sweep = make_sweep(work.backward_bytes, inputs + outputs, inputs);
  const bool saves_its_input = work.kind != LayerKind::kAdd && work.kind != LayerKind::kConcat;
  if (!saves_its_input) return;
  const double saved_share =
      inputs > 0 ? static_cast<double>(inputs) / static_cast<double>(inputs + outputs) : 0.5;
  backward.sweep.saved_floats =
      static_cast<std::int64_t>(saved_share * static_cast<double>(backward.sweep.read_period));
}

void add_layer(const LayerWork& work, std::int64_t min_rows, GemmPlan& plan) {
  GemmPass& forward = plan.forward.emplace_back();
  GemmPass& backward = plan.backward.emplace_back();
  forward.layer = backward.layer = work.layer;
  add_gemms(work, min_rows, forward, backward);
  // The GEMMs already move their layer's bytes.
  if (!forward.gemms.empty()) return;
  const std::int64_t row = work.row_elements;
  if (row > 0 && work.parameters >= row && work.output_elements >= row) {
    add_lookups(work, forward, backward);
  } else {
    add_sweeps(work, forward, backward);
  }
}

}  // namespace

double GemmCall::flops() const {
  return 2.0 * static_cast<double>(m) * n * k * static_cast<double>(count);
}

BlasCall GemmCall::block(std::int64_t row) const {
  const int rows = static_cast<int>(std::min<std::int64_t>(block_rows, m - row));
  // Only the first rows of X exist, and serve all blocks.
  const Operand x{.begin = x_begin, .step = x_floats(), .row_floats = k};
  const Operand w{.begin = w_begin, .step = w_floats(), .row_floats = k};
  const Operand y{.begin = y_begin + row * n, .step = y_floats(), .row_floats = n};
  const auto transpose = [](Operand operand) {
    operand.transposed = true;
    return operand;
  };
  switch (role) {
    case GemmRole::kForward:
      return {rows, n, k, x, transpose(w), y, false};
    case GemmRole::kInputGradient:
      return {rows, k, n, y, w, x, false};
    case GemmRole::kWeightGradient:
      return {n, k, rows, transpose(y), x, w, row > 0};
  }
  return {};
}

double GemmPass::flops() const {
  double sum = 0;
  for (const GemmCall& call : gemms) sum += call.flops();
  return sum;
}

Bytes GemmPlan::memory() const { return (input_floats + output_floats) * kFloat + workspace; }

GemmPlan unplaced_plan(const std::vector<LayerWork>& layers, std::int64_t min_rows) {
  GemmPlan plan;
  for (const LayerWork& work : layers) add_layer(work, min_rows, plan);
  return plan;
}

GemmPlan make_gemm_plan(const std::vector<LayerWork>& layers, std::int64_t min_rows,
                        Bytes cache_bytes) {
  GemmPlan plan = unplaced_plan(layers, min_rows);
  place_operands(plan, layers, {.cache_bytes = cache_bytes});
  return plan;
}

}  // namespace mergewise
