// SPDX-License-Identifier: Apache-2.0
// Runs the forward pass and the two gradients of convolutions with cuDNN.
#pragma once

#include "bench/device/cuda/cuda_device.hpp"
#include "kernels/compute/convolution_plan.hpp"
#include "kernels/compute/cuda/cudnn_api.hpp"
#include "kernels/compute/gemm_precision.hpp"

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>

namespace mergewise {

using CudnnObject = std::unique_ptr<void, int (*)(void*)>;

/// cuDNN's description of a convolution, which needs no GPU. 16-bit tensors have their channels
/// last.
struct CudnnDescriptors {
  /// Throws like CudnnApi::check(), and BackendError if cuDNN expects another output than `shape`.
  CudnnDescriptors(const CudnnApi& api, const Convolution& shape, GemmPrecision precision);

  CudnnObject x, w, y, convolution;
};

/// Device memory for one operation. The tensor that it writes is in the outputs, and the other two
/// are in the inputs.
struct ConvolutionBuffers {
  const std::byte* inputs = nullptr;
  std::byte* outputs = nullptr;
  std::byte* workspace = nullptr;  ///< of at least convolution_workspace()
  std::int64_t x_begin = 0;        ///< These three count elements.
  std::int64_t w_begin = 0;
  std::int64_t y_begin = 0;
};

/// Keeps the algorithm of each shape, so that all cases of a run use the same. The device must
/// outlive it, and only one thread may use it.
class Cudnn {
 public:
  /// One of a convolution's three operations, ready to be enqueued.
  struct Operation {
    CudnnDescriptors descriptors;
    Bytes workspace_bytes;
    GemmRole role;
    Bytes element_bytes;
    int algorithm = 0;
  };

  /// `open_library` is called at the first convolution. It returns a handle of dlopen(), or throws
  /// UnsupportedError.
  Cudnn(CudaDevice& device, std::function<void*()> open_library);

  /// Returns the library's version, or "" if it was not loaded.
  [[nodiscard]] std::string version() const { return api_ ? api_->version : ""; }
  /// Times the algorithms of a new shape and tries the fastest, which overwrites the outputs. The
  /// result lives as long as this object. Throws UnsupportedError if cuDNN is missing or does not
  /// support the GPU or the shape, and BackendError if it fails otherwise.
  [[nodiscard]] const Operation& prepare(const Convolution& shape, GemmPrecision precision,
                                         GemmRole role, const ConvolutionBuffers& buffers);
  /// Allocates nothing and does not wait, so a CUDA graph can capture it. Throws BackendError.
  void enqueue(const Operation& operation, const ConvolutionBuffers& buffers, Stream& stream);

 private:
  void start();
  void check(int status, const char* call) const;
  void choose_algorithm(Operation& operation, GemmPrecision precision,
                        const ConvolutionBuffers& buffers);
  [[nodiscard]] int run(const Operation& operation, const ConvolutionBuffers& buffers,
                        Stream& stream);

  CudaDevice& device_;
  std::function<void*()> open_library_;
  std::string unusable_;  // why start() failed
  std::optional<CudnnApi> api_;
  std::unique_ptr<Stream> search_stream_;
  CudnnObject handle_{nullptr, nullptr};
  std::map<std::tuple<Convolution, GemmPrecision, GemmRole>, Operation> prepared_;
};

}  // namespace mergewise
