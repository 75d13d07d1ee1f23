// SPDX-License-Identifier: Apache-2.0
#include "bench/core/error.hpp"
#include "bench/device/cuda/cuda_call.hpp"
#include "bench/device/cuda/cuda_stream.hpp"
#include "kernels/compute/cuda/cuda_compute.hpp"
#include "kernels/compute/cuda/cudnn.hpp"
#include "kernels/compute/cuda/gemm_pass.hpp"
#include "kernels/compute/cuda/memory_work.hpp"
#include "kernels/compute/gemm_buffers.hpp"
#include "kernels/compute/planned_compute.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

namespace mergewise {
namespace {

class CudaGemmCompute final : public PlannedCompute {
 public:
  CudaGemmCompute(CudaDevice& device, GemmPlan plan,
                  std::vector<std::vector<std::size_t>> backward_layers, GemmPrecision precision)
      : PlannedCompute(std::move(plan), std::move(backward_layers)),
        device_(device),
        blas_(device, precision),
        inputs_(device.allocate(this->plan().input_floats * kFloat)),
        outputs_(device.allocate(this->plan().output_floats * kFloat)) {
    const auto stream = device.create_stream(StreamRole::kCompute);
    launch_kernels(device.gpu_rank(), [&] {
      enqueue_inputs(inputs_->data(), inputs_->size(), stored_as(precision), as_cuda(*stream));
    });
    stream->synchronize();
  }

  // Moves the convolutions to cuDNN, as far as it takes them, and counts both kinds.
  void prepare_convolutions(const std::vector<LayerWork>& layers, Cudnn* cudnn,
                            const std::function<void()>& on_prepared_layer) {
    cudnn_ = cudnn;
    if (plan().workspace > 0) workspace_ = device_.allocate(plan().workspace);
    for (std::size_t i = 0; i < layers.size(); ++i) {
      if (layers[i].kind != LayerKind::kConv) continue;
      const std::string why_not = try_cudnn(layers[i], i);
      ++(why_not.empty() ? counts_.cudnn : counts_.gemm);
      if (counts_.reason.empty()) counts_.reason = why_not;
      if (on_prepared_layer) on_prepared_layer();
    }
    if (counts_.cudnn == 0) workspace_.reset();
  }

  // cuDNN may refuse to be captured. All passes then call it directly, so that one word tells how
  // they were launched.
  void capture_convolutions() {
    if (convolutions_.empty()) return;
    capture_stream_ = device_.create_stream(StreamRole::kCompute);
    try {
      for (auto& [pass, own] : convolutions_)
        own.graph =
            device_.capture({capture_stream_.get()}, [&] { call_cudnn(*capture_stream_, own); });
      counts_.are_graphs = true;
    } catch (const BackendError& error) {
      static_cast<void>(cudaGetLastError());  // The next launch would be blamed for it.
      for (auto& [pass, own] : convolutions_) own.graph.reset();
      counts_.capture_error = error.what();
    }
  }

  [[nodiscard]] ConvolutionCounts convolutions() const override { return counts_; }
  void resume(Stream& /*stream*/) override { device_.make_current(); }

 private:
  struct PlacedOperation {
    const Cudnn::Operation* operation;
    ConvolutionBuffers buffers;
  };
  using Operations = std::vector<PlacedOperation>;
  struct ConvolutionPass {
    Operations operations;
    GemmPass rest;  // without its GEMMs
    std::unique_ptr<Graph> graph{};
  };
  static constexpr Bytes kFloat = sizeof(float);

  // Returns the convolution that replaces a GEMM, on that GEMM's operands. A transposed one has X
  // and Y exchanged.
  PlacedOperation operation_for(const GemmCall& call, const LayerWork& work) {
    ConvolutionBuffers buffers{.inputs = inputs_->data(),
                               .outputs = outputs_->data(),
                               .workspace = workspace_->data(),
                               .x_begin = call.x_begin,
                               .w_begin = call.w_begin,
                               .y_begin = call.y_begin};
    GemmRole role = call.role;
    if (work.transposed) {
      std::swap(buffers.x_begin, buffers.y_begin);
      if (call.role == GemmRole::kForward) role = GemmRole::kInputGradient;
      if (call.role == GemmRole::kInputGradient) role = GemmRole::kForward;
    }
    return {&cudnn_->prepare(work.convolution.value(), blas_.precision(), role, buffers), buffers};
  }

  // Returns why the layer keeps its GEMMs, or "". On a GPU that it has no kernels for, cuDNN may
  // return any error. An error that has broken the GPU also fails the GEMMs.
  std::string try_cudnn(const LayerWork& work, std::size_t index) {
    if (cudnn_ == nullptr) return "the config has 'convolutions: gemm'";
    if (work.axes > 2) return "Mergewise does not give 3-D convolutions to cuDNN";
    const std::vector<GemmCall>& gemms = plan().forward[index].gemms;
    if (!work.convolution || gemms.size() != 1) return "the model file lacks their geometry";
    try {
      Operations forward{operation_for(gemms.front(), work)};
      // PyTorch computes the input's gradient first.
      Operations backward;
      for (const GemmCall& call : plan().backward[index].gemms)
        backward.insert(backward.begin(), operation_for(call, work));
      replace_gemms(plan().forward[index], std::move(forward));
      replace_gemms(plan().backward[index], std::move(backward));
    } catch (const Error& error) {
      return error.what();
    }
    return "";
  }

  void replace_gemms(const GemmPass& pass, Operations operations) {
    if (operations.empty()) return;
    convolutions_[&pass] = {
        .operations = std::move(operations),
        .rest = {.layer = pass.layer, .gemms = {}, .lookup = {}, .sweep = pass.sweep}};
  }

  void call_cudnn(Stream& stream, const ConvolutionPass& pass) {
    try {
      for (const auto& [operation, buffers] : pass.operations)
        cudnn_->enqueue(*operation, buffers, stream);
    } catch (const BackendError& error) {
      throw BackendError(fmt::format("layer {}: {}", pass.rest.layer, error.what()));
    }
  }

  void enqueue(Stream& stream, const GemmPass& pass) override {
    const auto found = convolutions_.find(&pass);
    if (found == convolutions_.end())
      return enqueue_gemm_pass(blas_, stream, pass, inputs_->data(), outputs_->data());
    const ConvolutionPass& own = found->second;
    if (own.graph && !cuda_stream(stream).is_captured()) {
      own.graph->launch_on(stream);
    } else {
      call_cudnn(stream, own);
    }
    if (!own.rest.empty())
      enqueue_gemm_pass(blas_, stream, own.rest, inputs_->data(), outputs_->data());
  }

  CudaDevice& device_;
  Cublas blas_;
  const std::unique_ptr<Buffer> inputs_;
  const std::unique_ptr<Buffer> outputs_;
  Cudnn* cudnn_ = nullptr;
  std::unique_ptr<Buffer> workspace_;
  std::unique_ptr<Stream> capture_stream_;
  std::map<const GemmPass*, ConvolutionPass>
      convolutions_;  // They replace these passes of the plan.
  ConvolutionCounts counts_;
};

Bytes cache_of(const CudaDevice& device) {
  return device.gpu().l2_cache > 0 ? device.gpu().l2_cache : kAssumedGpuCache;
}

Bytes free_memory(const CudaDevice& device) {
  device.make_current();
  std::size_t free = 0;
  std::size_t all = 0;
  check_call(cudaMemGetInfo(&free, &all), "cudaMemGetInfo", device.gpu_rank());
  return static_cast<Bytes>(free);
}

}  // namespace

std::string unsupported_by_gpu(const Gpu& gpu, GemmPrecision precision) {
  constexpr int kAmpere = 80;
  const bool everywhere = precision == GemmPrecision::kFp32 || precision == GemmPrecision::kFp16;
  if (everywhere || gpu.capability >= kAmpere) return "";
  return fmt::format("{} needs compute capability 8.0, but GPU {} ({}) has {}.{}",
                     to_string(precision), gpu.number, gpu.name, gpu.capability / 10,
                     gpu.capability % 10);
}

void check_cuda_memory(CudaDevice& device, const std::vector<LayerWork>& layers, Bytes gradients,
                       bool cudnn, DType stored) {
  const Bytes workspace = layers.empty() ? 0 : kCublasWorkspace;
  check_gemm_memory(make_gpu_plan(layers, cudnn, stored, cache_of(device)), gradients, 1,
                    std::max<Bytes>(free_memory(device) - workspace, 0),
                    fmt::format("on GPU {}", device.gpu().number));
}

std::unique_ptr<Compute> make_cuda_gemm_compute(
    CudaDevice& device, const std::vector<LayerWork>& layers,
    std::vector<std::vector<std::size_t>> backward_layers, GemmPrecision precision, Cudnn* cudnn,
    ConvolutionLaunch launch, const std::function<void()>& on_prepared_layer) {
  if (const std::string why = unsupported_by_gpu(device.gpu(), precision); !why.empty())
    throw UnsupportedError(why + ": use fp32");
  check_cuda_memory(device, layers, 0, cudnn != nullptr, stored_as(precision));
  auto compute = std::make_unique<CudaGemmCompute>(
      device, make_gpu_plan(layers, cudnn != nullptr, stored_as(precision), cache_of(device)),
      std::move(backward_layers), precision);
  compute->prepare_convolutions(layers, cudnn, on_prepared_layer);
  if (launch == ConvolutionLaunch::kGraph) compute->capture_convolutions();
  return compute;
}

}  // namespace mergewise
