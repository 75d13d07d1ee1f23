// SPDX-License-Identifier: Apache-2.0
// Allocates the input and output buffers on which the CPU replays a model's GEMMs, checks that they
// fit into memory, and sets OpenBLAS's default number of threads.
#pragma once

#include "bench/device/device.hpp"
#include "kernels/compute/gemm_plan.hpp"

#include <memory>
#include <string>

namespace mergewise {

/// Owns both buffers, in host memory. The inputs hold small numbers of both signs and never change,
/// so repeated passes cannot produce denormals or infinities, which are slow on some CPUs. Throws
/// BackendError with the size if the buffers do not fit.
class GemmBuffers {
 public:
  explicit GemmBuffers(const GemmPlan& plan);
  [[nodiscard]] const float* inputs() const { return inputs_; }
  [[nodiscard]] float* outputs() const { return outputs_; }

 private:
  std::unique_ptr<Buffer> input_buffer_;
  std::unique_ptr<Buffer> output_buffer_;
  const float* inputs_;
  float* outputs_;
};

/// Throws BackendError if `ranks` processes, each with the plan's buffers plus `gradients` bytes,
/// need more than `available` bytes. `where` follows the word "available" in the message.
void check_gemm_memory(const GemmPlan& plan, Bytes gradients, int ranks, Bytes available,
                       const std::string& where = "to this process");

/// Limits OpenBLAS to one thread, unless one of its environment variables sets a number.
void default_to_one_blas_thread();

}  // namespace mergewise
