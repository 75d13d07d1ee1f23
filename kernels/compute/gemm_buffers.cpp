// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/gemm_buffers.hpp"

#include "bench/core/error.hpp"
#include "bench/device/host/host_memory.hpp"
#include "kernels/compute/gemm_elements.hpp"
#include "kernels/compute/openblas.hpp"

#include <fmt/format.h>

#include <cstdlib>
#include <string>

namespace mergewise {
namespace {

std::unique_ptr<Buffer> make_floats(std::int64_t count) {
  return make_host_buffer(count * static_cast<Bytes>(sizeof(float)));
}

float* floats_of(Buffer& buffer) { return reinterpret_cast<float*>(buffer.data()); }

std::string sized(Bytes bytes) { return fmt::format("{} ({} bytes)", human_bytes(bytes), bytes); }

}  // namespace

GemmBuffers::GemmBuffers(const GemmPlan& plan)
    : input_buffer_(make_floats(plan.input_floats)),
      output_buffer_(make_floats(plan.output_floats)),
      inputs_(floats_of(*input_buffer_)),
      outputs_(floats_of(*output_buffer_)) {
  float* inputs = floats_of(*input_buffer_);
  for (std::int64_t i = 0; i < plan.input_floats; ++i) inputs[i] = gemm_input(i);
}

void check_gemm_memory(const GemmPlan& plan, Bytes gradients, int ranks, Bytes available,
                       const std::string& where) {
  const Bytes each = plan.memory() + gradients;
  if (each <= available / ranks) return;
  const std::string who =
      ranks == 1 ? "a rank" : fmt::format("each of {} ranks on this host", ranks);
  const char* fewer = ranks == 1 ? "" : ", fewer ranks on a host";
  // Neither a smaller batch nor simulated compute helps if the gradients alone are too large.
  const std::string advice =
      gradients > available / ranks
          ? fmt::format("use a smaller model{}, or `mergewise simulate`", fewer)
          : fmt::format("use a smaller batch (--batch){}, or compute mode timed", fewer);
  if (plan.forward.empty()) {
    throw BackendError(fmt::format(
        "the gradients and their buffers need {} of memory for {}, but {} are available {}; {}",
        sized(each), who, human_bytes(available), where, advice));
  }
  const std::string parts =
      gradients == 0 ? "" : fmt::format(", {} of it for gradients", human_bytes(gradients));
  throw BackendError(fmt::format(
      "compute mode gemm needs {} for {}{}, and most for layer {}, but {} are available {}; {}",
      sized(each), who, parts, plan.largest_layer, human_bytes(available), where, advice));
}

void default_to_one_blas_thread() {
  const OpenBlas& blas = openblas();  // Load it now, so that the first GEMM's time excludes that.
  for (const char* variable : {"OPENBLAS_NUM_THREADS", "GOTO_NUM_THREADS", "OMP_NUM_THREADS"}) {
    if (std::getenv(variable) != nullptr) return;
  }
  blas.set_num_threads(1);
}

}  // namespace mergewise
