// SPDX-License-Identifier: Apache-2.0
// Replaces the functions of cuBLAS and cuDNN that the replay calls. They compute nothing, and take
// a roofline's time on the contended clock.
#include "kernels/compute/cuda/cudnn_api.hpp"
#include "tests/emulation/hollow/contended_gpu.hpp"
#include "tests/emulation/hollow/devices.hpp"

#include <cublas_v2.h>

#include <array>

struct cublasContext {
  cudaStream_t stream = nullptr;
};

namespace {

using namespace mergewise::hollow;
using mergewise::CudnnApi;
using mergewise::fake_cuda::Demand;
using Arithmetic = Demand::Arithmetic;

constexpr double kGemmCallNs = 8e3;
constexpr double kConvolutionCallNs = 90e3;

Demand demand_of(double elements, double flops, bool wide, bool allows_tf32) {
  if (!wide) return {2 * elements, flops, Arithmetic::kHalf};
  return {4 * elements, flops, allows_tf32 ? Arithmetic::kTf32 : Arithmetic::kFp32};
}

cublasStatus_t gemm(cublasHandle_t handle, double m, double n, double k, double count,
                    cudaDataType type, cublasComputeType_t compute) {
  contended::launch_layer(handle->stream,
                          demand_of((m * k + k * n + m * n) * count, 2 * m * n * k * count,
                                    type == CUDA_R_32F, compute == CUBLAS_COMPUTE_32F_FAST_TF32),
                          kGemmCallNs);
  return CUBLAS_STATUS_SUCCESS;
}

struct Handle {
  void* stream = nullptr;
};

// Activations and filters both have four dimensions.
struct Tensor {
  int type = 0;
  std::array<int, 4> sizes{};
  [[nodiscard]] double elements() const { return 1.0 * sizes[0] * sizes[1] * sizes[2] * sizes[3]; }
};

struct Convolution {
  std::array<int, 2> padding{};
  std::array<int, 2> stride{};
  std::array<int, 2> dilation{};
  int math = CudnnApi::kDefaultMath;
};

int convolve(const Handle* handle, const Tensor* x, const Tensor* w, const Tensor* y,
             const Convolution* convolution) {
  const double flops = 2 * y->elements() * w->elements() / w->sizes[0];
  contended::launch_layer(
      handle->stream,
      demand_of(x->elements() + w->elements() + y->elements(), flops, x->type == CudnnApi::kFloat,
                convolution->math != CudnnApi::kFmaMath),
      kConvolutionCallNs);
  return 0;
}

int find_algorithm(const Convolution* convolution, int* found, CudnnApi::Algorithm* fastest) {
  *found = 1;
  *fastest = {};
  fastest->math = convolution->math;
  return 0;
}

}  // namespace

// NOLINTBEGIN(readability-identifier-naming): NVIDIA's names
extern "C" {
using Data = const void*;

cublasStatus_t cublasCreate_v2(cublasHandle_t* handle) {
  if (!has_contended_clock()) reject("HOLLOW_CLOCK", "h100, h200 or t4, which real layers need");
  *handle = new cublasContext;
  return CUBLAS_STATUS_SUCCESS;
}
cublasStatus_t cublasDestroy_v2(cublasHandle_t handle) {
  delete handle;
  return CUBLAS_STATUS_SUCCESS;
}
cublasStatus_t cublasSetStream_v2(cublasHandle_t handle, cudaStream_t stream) {
  handle->stream = stream;
  return CUBLAS_STATUS_SUCCESS;
}
cublasStatus_t cublasSetWorkspace_v2(cublasHandle_t, void*, std::size_t) {
  return CUBLAS_STATUS_SUCCESS;
}
cublasStatus_t cublasGemmEx(cublasHandle_t handle, cublasOperation_t, cublasOperation_t, int m,
                            int n, int k, Data, Data, cudaDataType type, int, Data, cudaDataType,
                            int, Data, void*, cudaDataType, int, cublasComputeType_t compute,
                            cublasGemmAlgo_t) {
  return gemm(handle, m, n, k, 1, type, compute);
}
cublasStatus_t cublasGemmStridedBatchedEx(cublasHandle_t handle, cublasOperation_t,
                                          cublasOperation_t, int m, int n, int k, Data, Data,
                                          cudaDataType type, int, long long, Data, cudaDataType,
                                          int, long long, Data, void*, cudaDataType, int, long long,
                                          int count, cublasComputeType_t compute,
                                          cublasGemmAlgo_t) {
  return gemm(handle, m, n, k, count, type, compute);
}

std::size_t cudnnGetVersion() { return 91900; }
std::size_t cudnnGetCudartVersion() { return CUDART_VERSION; }
const char* cudnnGetErrorString() { return "an error of the hollow cuDNN"; }
int cudnnCreate(Handle** out) { return *out = new Handle, 0; }
int cudnnDestroy(Handle* handle) { return delete handle, 0; }
int cudnnCreateTensorDescriptor(Tensor** out) { return *out = new Tensor, 0; }
int cudnnDestroyTensorDescriptor(Tensor* tensor) { return delete tensor, 0; }
int cudnnCreateFilterDescriptor(Tensor** out) { return *out = new Tensor, 0; }
int cudnnDestroyFilterDescriptor(Tensor* filter) { return delete filter, 0; }
int cudnnCreateConvolutionDescriptor(Convolution** out) { return *out = new Convolution, 0; }
int cudnnDestroyConvolutionDescriptor(Convolution* convolution) { return delete convolution, 0; }

int cudnnSetStream(Handle* handle, void* stream) { return handle->stream = stream, 0; }
int cudnnSetTensor4dDescriptor(Tensor* tensor, int /*format*/, int type, int n, int c, int h,
                               int w) {
  return *tensor = {type, {n, c, h, w}}, 0;
}
int cudnnSetFilter4dDescriptor(Tensor* filter, int type, int /*format*/, int k, int c, int h,
                               int w) {
  return *filter = {type, {k, c, h, w}}, 0;
}
int cudnnSetConvolution2dDescriptor(Convolution* convolution, int pad_h, int pad_w, int stride_h,
                                    int stride_w, int dilation_h, int dilation_w) {
  return *convolution = {{pad_h, pad_w}, {stride_h, stride_w}, {dilation_h, dilation_w}}, 0;
}
// A filter's own shape already has the channels of one group.
int cudnnSetConvolutionGroupCount() { return 0; }
int cudnnSetConvolutionMathType(Convolution* convolution, int math) {
  return convolution->math = math, 0;
}
int cudnnGetConvolution2dForwardOutputDim(const Convolution* convolution, const Tensor* x,
                                          const Tensor* w, int* n, int* c, int* height,
                                          int* width) {
  const auto side = [&](std::size_t i) {
    const int reach = convolution->dilation[i] * (w->sizes[2 + i] - 1) + 1;
    return (x->sizes[2 + i] + 2 * convolution->padding[i] - reach) / convolution->stride[i] + 1;
  };
  *n = x->sizes[0];
  *c = w->sizes[0];
  *height = side(0);
  *width = side(1);
  return 0;
}

int cudnnFindConvolutionForwardAlgorithmEx(Handle*, Tensor*, Data, Tensor*, Data,
                                           const Convolution* convolution, Tensor*, void*, int,
                                           int* found, CudnnApi::Algorithm* fastest) {
  return find_algorithm(convolution, found, fastest);
}
int cudnnFindConvolutionBackwardDataAlgorithmEx(Handle*, Tensor*, Data, Tensor*, Data,
                                                const Convolution* convolution, Tensor*, void*, int,
                                                int* found, CudnnApi::Algorithm* fastest) {
  return find_algorithm(convolution, found, fastest);
}
int cudnnFindConvolutionBackwardFilterAlgorithmEx(Handle*, Tensor*, Data, Tensor*, Data,
                                                  const Convolution* convolution, Tensor*, void*,
                                                  int, int* found, CudnnApi::Algorithm* fastest) {
  return find_algorithm(convolution, found, fastest);
}
int cudnnConvolutionForward(const Handle* handle, Data, const Tensor* x, Data, const Tensor* w,
                            Data, const Convolution* convolution, int, void*, std::size_t, Data,
                            const Tensor* y) {
  return convolve(handle, x, w, y, convolution);
}
int cudnnConvolutionBackwardData(const Handle* handle, Data, const Tensor* w, Data, const Tensor* y,
                                 Data, const Convolution* convolution, int, void*, std::size_t,
                                 Data, const Tensor* x) {
  return convolve(handle, x, w, y, convolution);
}
int cudnnConvolutionBackwardFilter(const Handle* handle, Data, const Tensor* x, Data,
                                   const Tensor* y, Data, const Convolution* convolution, int,
                                   void*, std::size_t, Data, const Tensor* w) {
  return convolve(handle, x, w, y, convolution);
}
}
// NOLINTEND(readability-identifier-naming)
