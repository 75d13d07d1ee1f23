// SPDX-License-Identifier: Apache-2.0
// Creates the replay of a model's layers on a GPU, with real GEMMs or with simulated compute.
#pragma once

#include "bench/device/cuda/cuda_device.hpp"
#include "kernels/compute/compute.hpp"
#include "kernels/compute/gemm_precision.hpp"
#include "workloads/layer_work.hpp"

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace mergewise {

class Cudnn;

/// How the passes that run through cuDNN are launched.
enum class ConvolutionLaunch {
  /// A call of cuDNN costs the host about 100 us, but a profiler sees each kernel on its stream.
  kDirect,
  kGraph  ///< Each pass is captured once, which costs the host a tenth of that.
};

/// Returns why the GPU cannot multiply in this precision, or an empty string. cuBLAS would fall
/// back to fp32 for TF32 there, without saying so.
[[nodiscard]] std::string unsupported_by_gpu(const Gpu& gpu, GemmPrecision precision);

/// Creates a replay that runs the layers' GEMMs with cuBLAS. `layers` are in forward order, and
/// `backward_layers[i]` lists the layers whose backward work makes tensor i ready. It follows the
/// same plan as on the CPU, but with larger blocks of rows, which fill a GPU. In 16 bits, a layer
/// without GEMMs moves half the bytes, but embedding tables stay fp32, as under PyTorch's autocast.
/// It uses only device memory, and can be captured into a CUDA graph after one iteration, in which
/// cuBLAS loads its kernels. Call resume() before an iteration's first pass, since it also makes
/// the GPU current on the calling thread. The device must outlive the replay.
/// With `cudnn`, which must outlive the replay too, convolutions run through that library. Their
/// algorithms are chosen here, and a layer that it cannot run keeps its GEMMs. That may take
/// seconds for each, after which `on_prepared_layer` is called unless it is empty.
/// Throws BackendError with the required size if the GPU has too little free memory, and with the
/// layer's name if a call fails. Throws UnsupportedError if the GPU lacks the precision.
[[nodiscard]] std::unique_ptr<Compute> make_cuda_gemm_compute(
    CudaDevice& device, const std::vector<LayerWork>& layers,
    std::vector<std::vector<std::size_t>> backward_layers, GemmPrecision precision,
    Cudnn* cudnn = nullptr, ConvolutionLaunch launch = ConvolutionLaunch::kDirect,
    const std::function<void()>& on_prepared_layer = {});

/// Throws BackendError with the required size if the GPU's free memory cannot hold the buffers of
/// these layers, of which there may be none, plus `gradients` bytes.
void check_cuda_memory(CudaDevice& device, const std::vector<LayerWork>& layers, Bytes gradients,
                       bool cudnn = false, DType stored = DType::kFloat32);

/// Creates simulated compute on a GPU. A kernel of `blocks` (>= 1) small blocks occupies the stream
/// for the given times, by the GPU's own clock. `forward_ns` is indexed by step and `backward_ns`
/// by tensor.
[[nodiscard]] std::unique_ptr<Compute> make_cuda_timed_compute(CudaDevice& device,
                                                               std::vector<Nanoseconds> forward_ns,
                                                               std::vector<Nanoseconds> backward_ns,
                                                               int blocks);

}  // namespace mergewise
