// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/layer_timing.hpp"

#include "bench/core/error.hpp"
#include "bench/core/median.hpp"
#include "kernels/compute/ceilings.hpp"
#include "kernels/compute/gemm_buffers.hpp"
#include "kernels/compute/gemm_pass.hpp"
#include "kernels/compute/openblas.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

Nanoseconds since(Stamp begin) { return static_cast<Nanoseconds>(now() - begin); }

// Plans a synthetic model that consists of the square GEMMs and the sweep.
GemmPlan make_ceilings_plan(const TimingSettings& settings) {
  std::vector<LayerWork> layers = square_gemms(settings.square_sizes);
  LayerWork& sweep = layers.emplace_back();
  sweep.layer = "the ceiling's sweep";
  sweep.forward_bytes = settings.swept_bytes;
  return make_gemm_plan(layers);
}

// The buffers of both plans exist at the same time.
void check_memory(const GemmPlan& model, const GemmPlan& ceilings, Bytes available) {
  const Bytes sum = model.memory() + ceilings.memory();
  if (sum <= available) return;
  throw BackendError(fmt::format(
      "measuring layers needs {} ({} bytes): {} for the model, most of it for layer {}, and {} "
      "for the machine's ceilings, but {} are available to this process; use a smaller batch",
      human_bytes(sum), sum, human_bytes(model.memory()), model.largest_layer,
      human_bytes(ceilings.memory()), human_bytes(available)));
}

class Ceilings {
 public:
  explicit Ceilings(GemmPlan plan) : plan_(std::move(plan)), buffers_(plan_) {}

  void measure() {
    for (const GemmPass& pass : plan_.forward) {
      const Nanoseconds time = run(pass);
      flops_per_s_ = std::max(flops_per_s_, pass.flops() / time * 1e9);
      const double bytes = 2.0 * sizeof(float) * static_cast<double>(pass.sweep.floats);
      bytes_per_s_ = std::max(bytes_per_s_, bytes / time * 1e9);
    }
  }
  [[nodiscard]] double flops_per_s() const { return flops_per_s_; }
  [[nodiscard]] double bytes_per_s() const { return bytes_per_s_; }

 private:
  Nanoseconds run(const GemmPass& pass) {
    const Stamp begin = now();
    run_gemm_pass(pass, buffers_.inputs(), buffers_.outputs());
    return std::max(since(begin), 1.0);
  }

  GemmPlan plan_;
  GemmBuffers buffers_;
  double flops_per_s_ = 0;
  double bytes_per_s_ = 0;
};

// The times of one layer over all repetitions.
struct Samples {
  std::vector<Nanoseconds> forward;
  std::vector<Nanoseconds> backward;
  [[nodiscard]] LayerTime medians() const { return {median(forward), median(backward)}; }
};

class ModelTimer {
 public:
  explicit ModelTimer(GemmPlan plan)
      : plan_(std::move(plan)), buffers_(plan_), samples_(plan_.forward.size()) {}

  // Each layer is timed from the end of the previous one, so that the times add up to the pass.
  LayerTime run() {
    const Stamp begin = now();
    Stamp before = begin;
    for (std::size_t i = 0; i < samples_.size(); ++i) {
      samples_[i].forward.push_back(run(plan_.forward[i], before));
    }
    const Stamp turn = before;
    for (std::size_t i = samples_.size(); i-- > 0;) {
      samples_[i].backward.push_back(run(plan_.backward[i], before));
    }
    return {static_cast<Nanoseconds>(turn - begin), static_cast<Nanoseconds>(before - turn)};
  }
  void clear_samples() { std::ranges::fill(samples_, Samples{}); }
  [[nodiscard]] const std::vector<Samples>& samples() const { return samples_; }

 private:
  Nanoseconds run(const GemmPass& pass, Stamp& before) {
    run_gemm_pass(pass, buffers_.inputs(), buffers_.outputs());
    const Stamp after = now();
    return static_cast<Nanoseconds>(after - std::exchange(before, after));
  }

  GemmPlan plan_;
  GemmBuffers buffers_;
  std::vector<Samples> samples_;
};

}  // namespace

LayerMeasurement measure_layer_times(const std::vector<LayerWork>& layers,
                                     const TimingSettings& settings, Bytes available) {
  MERGEWISE_CHECK(settings.repetitions >= 1 && !settings.square_sizes.empty(),
                  "nothing to measure was asked for");
  GemmPlan model_plan = make_gemm_plan(layers);
  GemmPlan ceilings_plan = make_ceilings_plan(settings);
  check_memory(model_plan, ceilings_plan, available);
  default_to_one_blas_thread();
  Ceilings ceilings(std::move(ceilings_plan));
  ModelTimer model(std::move(model_plan));

  LayerMeasurement result;
  result.threads = openblas().get_num_threads();
  result.blas = blas_description();
  static_cast<void>(model.run());  // warm-up: BLAS allocates its workspace
  model.clear_samples();
  Samples passes;
  const Stamp begin = now();
  for (int i = 0; i < settings.repetitions; ++i) {
    if (i > 0 && since(begin) > settings.budget_ns) break;
    ceilings.measure();
    const LayerTime pass = model.run();
    result.passes.push_back(pass);
    passes.forward.push_back(pass.forward_ns);
    passes.backward.push_back(pass.backward_ns);
  }
  ceilings.measure();
  result.pass = passes.medians();
  for (const Samples& samples : model.samples()) result.layers.push_back(samples.medians());
  result.gemm_flops_per_s = ceilings.flops_per_s();
  result.copy_bytes_per_s = ceilings.bytes_per_s();
  return result;
}

}  // namespace mergewise
