// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/cuda/cudnn_api.hpp"

#include "bench/core/error.hpp"

#include <dlfcn.h>
#include <fmt/format.h>

namespace mergewise {
namespace {

template <typename Function>
void look_up(void* library, const std::string& name, Function*& function) {
  function = reinterpret_cast<Function*>(dlsym(library, name.c_str()));
  if (function == nullptr) throw UnsupportedError("cuDNN has no function " + name);
}

CudnnApi::Lifetime lifetime_of(void* library, const std::string& kind) {
  CudnnApi::Lifetime lifetime{};
  look_up(library, "cudnnCreate" + kind, lifetime.create);
  look_up(library, "cudnnDestroy" + kind, lifetime.destroy);
  return lifetime;
}

CudnnApi::Operation operation_of(void* library, const char* run, const char* find) {
  CudnnApi::Operation operation{run, nullptr, nullptr};
  look_up(library, find, operation.find);
  look_up(library, run, operation.run);
  return operation;
}

}  // namespace

CudnnApi::CudnnApi(void* library)
    : handle(lifetime_of(library, "")),
      tensor(lifetime_of(library, "TensorDescriptor")),
      filter(lifetime_of(library, "FilterDescriptor")),
      convolution(lifetime_of(library, "ConvolutionDescriptor")),
      operations{operation_of(library, "cudnnConvolutionForward",
                              "cudnnFindConvolutionForwardAlgorithmEx"),
                 operation_of(library, "cudnnConvolutionBackwardData",
                              "cudnnFindConvolutionBackwardDataAlgorithmEx"),
                 operation_of(library, "cudnnConvolutionBackwardFilter",
                              "cudnnFindConvolutionBackwardFilterAlgorithmEx")} {
  look_up(library, "cudnnGetErrorString", error_string);
  look_up(library, "cudnnSetStream", set_stream);
  look_up(library, "cudnnSetTensor4dDescriptor", set_tensor);
  look_up(library, "cudnnSetFilter4dDescriptor", set_filter);
  look_up(library, "cudnnSetConvolution2dDescriptor", set_convolution);
  look_up(library, "cudnnSetConvolutionGroupCount", set_groups);
  look_up(library, "cudnnSetConvolutionMathType", set_math);
  look_up(library, "cudnnGetConvolution2dForwardOutputDim", output_shape);
  std::size_t (*get_version)() = nullptr;
  look_up(library, "cudnnGetVersion", get_version);
  const std::size_t number = get_version();
  version = fmt::format("{}.{}.{}", number / 10000, number / 100 % 100, number % 100);
}

void CudnnApi::check(int status, const char* call) const {
  if (status == 0) return;
  const std::string text =
      fmt::format("{} of cuDNN {} returned {}", call, version, error_string(status));
  if (status / 1000 == kNotSupported / 1000) throw UnsupportedError(text);
  throw BackendError(text);
}

}  // namespace mergewise
