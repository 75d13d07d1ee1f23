// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/gemm_compute.hpp"

#include "bench/device/host/host_device.hpp"
#include "kernels/compute/gemm_buffers.hpp"
#include "kernels/compute/gemm_pass.hpp"
#include "kernels/compute/openblas.hpp"
#include "kernels/compute/planned_compute.hpp"

#include <utility>

namespace mergewise {
namespace {

class HostGemmCompute final : public PlannedCompute {
 public:
  HostGemmCompute(GemmPlan plan, std::vector<std::vector<std::size_t>> backward_layers)
      : PlannedCompute(std::move(plan), std::move(backward_layers)), buffers_(this->plan()) {}

 private:
  void enqueue(Stream& stream, const GemmPass& pass) override {
    as_host(stream).enqueue(
        [this, &pass] { run_gemm_pass(pass, buffers_.inputs(), buffers_.outputs()); });
  }

  const GemmBuffers buffers_;
};

}  // namespace

std::unique_ptr<Compute> make_gemm_compute(const std::vector<LayerWork>& layers,
                                           std::vector<std::vector<std::size_t>> backward_layers) {
  GemmPlan plan = make_gemm_plan(layers);
  check_gemm_memory(plan, 0, 1, available_memory());
  default_to_one_blas_thread();
  return std::make_unique<HostGemmCompute>(std::move(plan), std::move(backward_layers));
}

void check_gemm_memory(const std::vector<LayerWork>& layers, Bytes gradients, int ranks,
                       Bytes available) {
  check_gemm_memory(make_gemm_plan(layers), gradients, ranks, available);
}

std::string gemm_library() { return blas_description(); }

int gemm_threads() {
  default_to_one_blas_thread();
  return openblas().get_num_threads();
}

}  // namespace mergewise
