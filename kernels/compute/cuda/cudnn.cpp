// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/cuda/cudnn.hpp"

#include "bench/core/error.hpp"

#include <cuda_runtime_api.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <limits>
#include <span>
#include <utility>

namespace mergewise {
namespace {

CudnnObject create_object(const CudnnApi& api, const CudnnApi::Lifetime& kind) {
  void* object = nullptr;
  api.check(kind.create(&object), "cudnnCreate");
  return {object, kind.destroy};
}

int cudnn_type(GemmPrecision precision) {
  if (precision == GemmPrecision::kBf16) return CudnnApi::kBfloat16;
  return precision == GemmPrecision::kFp16 ? CudnnApi::kHalf : CudnnApi::kFloat;
}

// cuDNN's default allows TF32.
int cudnn_math(GemmPrecision precision) {
  if (precision == GemmPrecision::kFp32) return CudnnApi::kFmaMath;
  return precision == GemmPrecision::kTf32 ? CudnnApi::kDefaultMath : CudnnApi::kTensorOpMath;
}

struct CudnnTensors {
  struct Input {
    void* descriptor;
    const void* data;
  };
  Input a;
  Input b;
  void* c_descriptor;
  void* c;
};

CudnnTensors tensors_of(const Cudnn::Operation& operation, const ConvolutionBuffers& buffers) {
  const CudnnDescriptors& described = operation.descriptors;
  const Bytes x_at = buffers.x_begin * operation.element_bytes;
  const Bytes w_at = buffers.w_begin * operation.element_bytes;
  const Bytes y_at = buffers.y_begin * operation.element_bytes;
  const auto input = [&](const CudnnObject& descriptor, Bytes offset) {
    return CudnnTensors::Input{descriptor.get(), buffers.inputs + offset};
  };
  if (operation.role == GemmRole::kForward)
    return {input(described.x, x_at), input(described.w, w_at), described.y.get(),
            buffers.outputs + y_at};
  if (operation.role == GemmRole::kInputGradient)
    return {input(described.w, w_at), input(described.y, y_at), described.x.get(),
            buffers.outputs + x_at};
  return {input(described.x, x_at), input(described.y, y_at), described.w.get(),
          buffers.outputs + w_at};
}

const CudnnApi::Operation& functions_of(const CudnnApi& api, const Cudnn::Operation& operation) {
  return api.operations.at(static_cast<std::size_t>(operation.role));
}

}  // namespace

CudnnDescriptors::CudnnDescriptors(const CudnnApi& api, const Convolution& shape,
                                   GemmPrecision precision)
    : x(create_object(api, api.tensor)),
      w(create_object(api, api.filter)),
      y(create_object(api, api.tensor)),
      convolution(create_object(api, api.convolution)) {
  if (std::max({shape.inputs(), shape.weights(), shape.outputs()}) >
      std::numeric_limits<int>::max()) {
    throw UnsupportedError("cuDNN takes no tensor of 2^31 elements or more");
  }
  const auto set = [&](const char* call, auto* function, const CudnnObject& object,
                       auto... values) {
    api.check(function(object.get(), static_cast<int>(values)...), call);
  };
  const int type = cudnn_type(precision);
  const int format = type == CudnnApi::kFloat ? CudnnApi::kNchw : CudnnApi::kNhwc;
  set("cudnnSetTensor4dDescriptor", api.set_tensor, x, format, type, shape.batch, shape.in_channels,
      shape.image[0], shape.image[1]);
  set("cudnnSetFilter4dDescriptor", api.set_filter, w, type, format, shape.out_channels,
      shape.in_channels / shape.groups, shape.kernel[0], shape.kernel[1]);
  set("cudnnSetConvolution2dDescriptor", api.set_convolution, convolution, shape.padding[0],
      shape.padding[1], shape.stride[0], shape.stride[1], shape.dilation[0], shape.dilation[1],
      CudnnApi::kCrossCorrelation, CudnnApi::kFloat);
  set("cudnnSetConvolutionGroupCount", api.set_groups, convolution, shape.groups);
  set("cudnnSetConvolutionMathType", api.set_math, convolution, cudnn_math(precision));
  std::array<int, 4> out{};
  api.check(
      api.output_shape(convolution.get(), x.get(), w.get(), out.data(), &out[1], &out[2], &out[3]),
      "cudnnGetConvolution2dForwardOutputDim");
  const std::array ours{shape.batch, shape.out_channels, shape.output(0), shape.output(1)};
  if (!std::equal(out.begin(), out.end(), ours.begin())) {
    throw BackendError(fmt::format("cuDNN's output is {}, expected {}", fmt::join(out, " x "),
                                   fmt::join(ours, " x ")));
  }
  set("cudnnSetTensor4dDescriptor", api.set_tensor, y, format, type, out[0], out[1], out[2],
      out[3]);
}

Cudnn::Cudnn(CudaDevice& device, std::function<void*()> open_library)
    : device_(device), open_library_(std::move(open_library)) {}

void Cudnn::start() {
  device_.make_current();
  if (!search_stream_) {
    search_stream_ = device_.create_stream(StreamRole::kCompute);
    try {
      api_.emplace(open_library_());
      handle_ = create_object(*api_, api_->handle);
    } catch (const Error& error) {
      static_cast<void>(cudaGetLastError());
      unusable_ = error.what();
    }
  }
  if (!handle_) throw UnsupportedError(unusable_);
}

// CUDA's last error is cleared, or the next launch of a kernel would be blamed.
void Cudnn::check(int status, const char* call) const {
  static_cast<void>(cudaGetLastError());
  api_->check(status, call);
}

const Cudnn::Operation& Cudnn::prepare(const Convolution& shape, GemmPrecision precision,
                                       GemmRole role, const ConvolutionBuffers& buffers) {
  const std::tuple key{shape, precision, role};
  if (const auto known = prepared_.find(key); known != prepared_.end()) return known->second;
  start();
  Operation operation{CudnnDescriptors(*api_, shape, precision), convolution_workspace(shape), role,
                      size_of(stored_as(precision))};
  choose_algorithm(operation, precision, buffers);
  return prepared_.emplace(key, std::move(operation)).first->second;
}

void Cudnn::choose_algorithm(Operation& operation, GemmPrecision precision,
                             const ConvolutionBuffers& buffers) {
  const CudnnApi::Operation& functions = functions_of(*api_, operation);
  const auto [a, b, c_descriptor, c] = tensors_of(operation, buffers);
  void* const convolution = operation.descriptors.convolution.get();
  const auto room = static_cast<std::size_t>(operation.workspace_bytes);
  std::array<CudnnApi::Algorithm, 8> algorithms{};
  int found = 0;
  check(api_->set_stream(handle_.get(), as_cuda(*search_stream_)), "cudnnSetStream");
  check(functions.find(handle_.get(), a.descriptor, a.data, b.descriptor, b.data, convolution,
                       c_descriptor, c, static_cast<int>(algorithms.size()), &found,
                       algorithms.data(), buffers.workspace, room),
        "the search for an algorithm");
  int status = CudnnApi::kNotSupported;
  for (const auto& algorithm : std::span(algorithms).first(static_cast<std::size_t>(found))) {
    if (algorithm.status != 0 || algorithm.workspace > room) continue;
    // A result's own math type could bring TF32 back.
    if (precision != GemmPrecision::kFp32)
      check(api_->set_math(convolution, algorithm.math), "cudnnSetConvolutionMathType");
    operation.algorithm = algorithm.id;
    status = run(operation, buffers, *search_stream_);
    if (status == 0) break;
  }
  search_stream_->synchronize();
  check(status, functions.name);
}

// The stream is always set, because a new one may have the address of one that was destroyed.
int Cudnn::run(const Operation& operation, const ConvolutionBuffers& buffers, Stream& stream) {
  if (const int status = api_->set_stream(handle_.get(), as_cuda(stream))) return status;
  const auto [a, b, c_descriptor, c] = tensors_of(operation, buffers);
  const float one = 1;
  const float zero = 0;
  return functions_of(*api_, operation)
      .run(handle_.get(), &one, a.descriptor, a.data, b.descriptor, b.data,
           operation.descriptors.convolution.get(), operation.algorithm, buffers.workspace,
           static_cast<std::size_t>(operation.workspace_bytes), &zero, c_descriptor, c);
}

void Cudnn::enqueue(const Operation& operation, const ConvolutionBuffers& buffers, Stream& stream) {
  const int status = run(operation, buffers, stream);
  if (status == 0) return;
  static_cast<void>(cudaGetLastError());
  const GpuRank where = device_.gpu_rank();
  throw BackendError(fmt::format(
      "{} failed on GPU {} of rank {} with {}: 'convolutions: gemm' in 'compute' avoids cuDNN",
      functions_of(*api_, operation).name, where.gpu, where.rank, api_->error_string(status)));
}

}  // namespace mergewise
