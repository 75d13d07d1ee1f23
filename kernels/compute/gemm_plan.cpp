// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/gemm_plan.hpp"

#include "bench/core/error.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

namespace mergewise {
namespace {

constexpr Bytes kFloat = static_cast<Bytes>(sizeof(float));
// Each swept float is read once and written once.
constexpr Bytes kSweptTraffic = 2 * kFloat;
// Sizes saturate at this value. It exceeds any machine's memory, yet a sum of several such sizes in
// bytes does not overflow.
constexpr std::int64_t kSaturatedFloats = std::int64_t{1} << 57;
// Operands begin at multiples of a cache line.
constexpr std::int64_t kAlignment = 16;

std::int64_t floats(std::int64_t each, std::int64_t count = 1) {
  return each > kSaturatedFloats / std::max<std::int64_t>(count, 1) ? kSaturatedFloats
                                                                    : each * count;
}

std::int64_t aligned(std::int64_t place) {
  return (place + kAlignment - 1) / kAlignment * kAlignment;
}

// The end offset of each operand, over all stored GEMMs.
struct Ends {
  std::int64_t x = 0;
  std::int64_t w = 0;
  std::int64_t y = 0;
};

Ends ends_of(const GemmCall& call) {
  return {floats(call.x_floats(), call.stored()),
          call.w_begin + floats(call.w_floats(), call.stored()),
          call.y_begin + floats(call.y_floats(), call.stored())};
}

GemmCall make_gemm_call(const LayerWork& work, const Gemm& gemm, std::int64_t min_rows) {
  constexpr std::int64_t kLargest = std::numeric_limits<int>::max();
  if (std::max({gemm.m, gemm.n, gemm.k, gemm.count}) > kLargest) {
    throw UnsupportedError(
        fmt::format("layer {}: {} x {} x {}, its GEMM, done {} times, is beyond what BLAS can "
                    "take (2^31 - 1 of each); use a smaller batch, or compute mode timed",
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

// The operands' offsets. A layer's GEMMs run one after the other, so they all use the same ones.
struct OperandOffsets {
  std::int64_t w = 0;   // in the inputs, after X
  std::int64_t dy = 0;  // in the inputs, after W
  std::int64_t dw = 0;  // in the outputs, after dX
};

OperandOffsets offsets_for(const std::vector<GemmCall>& gemms) {
  Ends longest;
  for (const GemmCall& call : gemms) {
    const Ends ends = ends_of(call);
    longest.x = std::max(longest.x, ends.x);
    longest.w = std::max(longest.w, ends.w);
  }
  OperandOffsets offsets;
  offsets.w = aligned(longest.x);
  offsets.dy = offsets.w + aligned(longest.w);
  offsets.dw = offsets.w;
  return offsets;
}

// Returns the GEMMs of the weight gradient and the input gradient, in LayerWork's order.
std::vector<GemmCall> backward_gemms(const std::vector<GemmCall>& forward,
                                     const OperandOffsets& offsets, const LayerWork& work) {
  std::vector<GemmCall> backward;
  for (auto gemm_call = forward.rbegin(); gemm_call != forward.rend(); ++gemm_call) {
    GemmCall call = *gemm_call;
    call.y_begin = offsets.dy;
    call.role = GemmRole::kWeightGradient;
    call.w_begin = work.input_gradient ? offsets.dw : 0;
    if (work.weight_gradient) backward.push_back(call);
    if (!work.input_gradient) continue;
    call.role = GemmRole::kInputGradient;
    call.w_begin = offsets.w;
    backward.push_back(call);
  }
  return backward;
}

void add_gemms(const LayerWork& work, std::int64_t min_rows, GemmPass& forward,
               GemmPass& backward) {
  for (const Gemm& gemm : work.forward) {
    if (gemm.m <= 0 || gemm.n <= 0 || gemm.k <= 0 || gemm.count <= 0) continue;
    forward.gemms.push_back(make_gemm_call(work, gemm, min_rows));
  }
  const OperandOffsets offsets = offsets_for(forward.gemms);
  for (GemmCall& call : forward.gemms) call.w_begin = offsets.w;
  backward.gemms = backward_gemms(forward.gemms, offsets, work);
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
  const Operand x{.begin = 0, .step = x_floats(), .row_floats = k};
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

std::int64_t GemmPass::input_floats() const {
  const std::int64_t rows = lookup.scatter ? lookup.positions : lookup.rows;
  std::int64_t needed = std::max(floats(lookup.width, rows), floats(sweep.read_period));
  for (const GemmCall& call : gemms) {
    const Ends ends = ends_of(call);  // X first, then W, then Y
    needed = std::max(needed, call.role == GemmRole::kForward ? ends.w : ends.y);
  }
  return needed;
}

std::int64_t GemmPass::output_floats() const {
  const std::int64_t rows = lookup.scatter ? lookup.rows : lookup.positions;
  std::int64_t needed = std::max(floats(lookup.width, rows), floats(sweep.written_period));
  for (const GemmCall& call : gemms) {
    const Ends ends = ends_of(call);
    if (call.role == GemmRole::kForward) needed = std::max(needed, ends.y);
    if (call.role == GemmRole::kInputGradient) needed = std::max(needed, ends.x);
    if (call.role == GemmRole::kWeightGradient) needed = std::max(needed, ends.w);
  }
  return needed;
}

Bytes GemmPlan::memory() const { return (input_floats + output_floats) * kFloat + workspace; }

GemmPlan make_gemm_plan(const std::vector<LayerWork>& layers, std::int64_t min_rows) {
  GemmPlan plan;
  std::int64_t largest = 0;
  for (const LayerWork& work : layers) {
    add_layer(work, min_rows, plan);
    const GemmPass& forward = plan.forward.back();
    const GemmPass& backward = plan.backward.back();
    const std::int64_t inputs = std::max(forward.input_floats(), backward.input_floats());
    const std::int64_t outputs = std::max(forward.output_floats(), backward.output_floats());
    plan.input_floats = std::max(plan.input_floats, inputs);
    plan.output_floats = std::max(plan.output_floats, outputs);
    if (inputs + outputs > largest) {
      largest = inputs + outputs;
      plan.largest_layer = work.layer;
    }
  }
  return plan;
}

}  // namespace mergewise
