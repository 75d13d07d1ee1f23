// SPDX-License-Identifier: Apache-2.0
#include "tests/emulation/mocks/cudnn/fake_cudnn.hpp"

#include "kernels/compute/cuda/cudnn_api.hpp"
#include "kernels/primitives/bytes.hpp"
#include "kernels/primitives/half.hpp"
#include "tests/emulation/mocks/cuda/state.hpp"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <utility>
#include <vector>

namespace mergewise::fake_cudnn {

using Algorithm = CudnnApi::Algorithm;
using Index = std::array<int, 4>;  // in the order of NCHW

struct Handle {
  int gpu = fake_cuda::current_gpu();
  cudaStream_t stream = nullptr;
};

struct Tensor {
  bool filter = false;
  int format = 0;
  int type = 0;
  Index size{};
  void* data = nullptr;

  [[nodiscard]] Tensor at(void* place) const { return {filter, format, type, size, place}; }
  [[nodiscard]] std::size_t elements() const { return place({size[0], 0, 0, 0}); }
  [[nodiscard]] std::size_t bytes() const {
    return elements() * (type == CudnnApi::kFloat ? 4 : 2);
  }
  [[nodiscard]] std::size_t place(const Index& index) const {
    using Axes = std::array<std::size_t, 4>;
    int offset = 0;
    for (const std::size_t axis : format == CudnnApi::kNhwc ? Axes{0, 2, 3, 1} : Axes{0, 1, 2, 3})
      offset = offset * size[axis] + index[axis];
    return static_cast<std::size_t>(offset);
  }
  [[nodiscard]] float load(std::size_t i) const {
    if (type == CudnnApi::kFloat) return static_cast<float*>(data)[i];
    const std::uint16_t half = static_cast<std::uint16_t*>(data)[i];
    return float_of(type == CudnnApi::kHalf ? bits_from_half(half) : bits_from_bfloat(half));
  }
  void store(std::size_t i, float value) const {
    if (type == CudnnApi::kFloat) {
      static_cast<float*>(data)[i] = value;
    } else {
      static_cast<std::uint16_t*>(data)[i] =
          (type == CudnnApi::kHalf ? half_from_bits : bfloat_from_bits)(bits_of(value));
    }
  }
};

struct Window {
  std::array<int, 2> padding{}, stride{}, dilation{};
  int groups = 1;
  int math = 0;

  [[nodiscard]] Index output(const Tensor& x, const Tensor& w) const {
    const auto side = [&](std::size_t i) {
      return 1 +
             (x.size[2 + i] + 2 * padding[i] - (w.size[2 + i] - 1) * dilation[i] - 1) / stride[i];
    };
    return {x.size[0], w.size[0], side(0), side(1)};
  }
};

namespace {

constexpr int kBadParameter = 2000;
constexpr int kArchMismatch = 3007;
constexpr int kExecutionFailed = 5000;
constexpr int kUsableAlgorithm = 1;
constexpr std::size_t kLeastWorkspace = 4096;

enum class Role { kForward, kData, kFilter };

struct Request {
  Role role;
  Handle handle;
  std::array<Tensor, 3> tensors;  // two inputs and the output
  Window window;
  void* workspace;
  std::size_t workspace_bytes;

  // Returns which of the tensors are X, W and Y.
  [[nodiscard]] std::array<std::size_t, 3> order() const {
    if (role == Role::kForward) return {0, 1, 2};
    if (role == Role::kData) return {2, 0, 1};
    return {0, 2, 1};
  }
};

std::atomic<int>& object_count() {
  static std::atomic<int> count;
  return count;
}

std::vector<Operands>& recorded_convolutions() {
  static std::vector<Operands> calls;
  return calls;
}

void record(const Request& request) {
  if (fake_cuda::is_asynchronous()) return;  // A long run would keep millions of records.
  const auto [x, w, y] = request.order();
  const std::lock_guard lock(fake_cuda::state().mutex);
  recorded_convolutions().push_back({.written = static_cast<Operands::Written>(request.role),
                                     .x = request.tensors[x].data,
                                     .w = request.tensors[w].data,
                                     .y = request.tensors[y].data});
}

template <typename Object>
int create(Object** made) {
  *made = new Object;
  ++object_count();
  return 0;
}

template <typename Object>
int destroy(Object* made) {
  delete made;
  --object_count();
  return 0;
}

// Each buffer must be aligned, lie within one allocation of the handle's GPU, and overlap no other.
bool has_sound_buffers(const Request& request) {
  std::vector<std::pair<void*, std::size_t>> buffers{{request.workspace, request.workspace_bytes}};
  for (const Tensor& tensor : request.tensors) buffers.emplace_back(tensor.data, tensor.bytes());
  std::sort(buffers.begin(), buffers.end());
  const std::lock_guard lock(fake_cuda::state().mutex);
  const auto& memory = fake_cuda::state().memory;
  std::uintptr_t end = 0;
  for (const auto& [data, bytes] : buffers) {
    const auto begin = reinterpret_cast<std::uintptr_t>(data);
    auto owner = memory.upper_bound(data);
    if (owner == memory.begin() || begin % 16 != 0 || begin < end) return false;
    --owner;
    end = begin + bytes;
    if (owner->second.gpu != request.handle.gpu ||
        end > reinterpret_cast<std::uintptr_t>(owner->first) + owner->second.bytes)
      return false;
  }
  return true;
}

bool is_sound(const Request& request) {
  const Tensor& x = request.tensors[request.order()[0]];
  const Tensor& w = request.tensors[request.order()[1]];
  const Tensor& y = request.tensors[request.order()[2]];
  const auto like_x = [&](const Tensor& other) {
    return other.type == x.type && other.format == x.format;
  };
  const Handle& handle = request.handle;
  return !x.filter && w.filter && !y.filter && like_x(w) && like_x(y) &&
         x.size[1] == w.size[1] * request.window.groups && y.size == request.window.output(x, w) &&
         handle.gpu == fake_cuda::current_gpu() && handle.stream != nullptr &&
         fake_cuda::exists(handle.stream) && handle.stream->gpu == handle.gpu &&
         has_sound_buffers(request);
}

template <typename Visit>
void for_each_index(const Index& size, const Visit& visit) {
  for (int n = 0; n < size[0]; ++n) {
    for (int c = 0; c < size[1]; ++c) {
      for (int h = 0; h < size[2]; ++h) {
        for (int w = 0; w < size[3]; ++w) visit(Index{n, c, h, w});
      }
    }
  }
}

void convolve(const Request& request) {
  const auto order = request.order();
  const auto& tensors = request.tensors;
  const Tensor &x = tensors[order[0]], &w = tensors[order[1]], &y = tensors[order[2]];
  const Window& window = request.window;
  std::vector<float> sums(tensors[2].elements());
  for_each_index(y.size, [&](const Index& out) {
    for_each_index({1, w.size[1], w.size[2], w.size[3]}, [&](const Index& tap) {
      Index in{out[0], out[1] * window.groups / y.size[1] * w.size[1] + tap[1], 0, 0};
      for (std::size_t i = 0; i < 2; ++i) {
        in[2 + i] =
            out[2 + i] * window.stride[i] - window.padding[i] + tap[2 + i] * window.dilation[i];
        if (in[2 + i] < 0 || in[2 + i] >= x.size[2 + i]) return;
      }
      std::array<std::size_t, 3> places{};
      places[order[0]] = x.place(in);
      places[order[1]] = w.place({out[1], tap[1], tap[2], tap[3]});
      places[order[2]] = y.place(out);
      sums[places[2]] += tensors[0].load(places[0]) * tensors[1].load(places[1]);
    });
  });
  if (request.role == Role::kFilter && fake_cuda::state().trouble == "wrong_convolution")
    sums.back() += 1;
  for (std::size_t i = 0; i < sums.size(); ++i) tensors[2].store(i, sums[i]);
  fake_cuda::mark_written(tensors[2].data, tensors[2].bytes());
}

// Like cuDNN's fast algorithms, it pads the channels of its input to a multiple of eight.
std::size_t needed_workspace(const Request& request) {
  const Tensor& x = request.tensors[request.order()[0]];
  const auto channels = static_cast<std::size_t>(x.size[1]);
  return kLeastWorkspace + (channels % 8 == 0 ? 0 : x.bytes() / channels * (channels / 8 + 1) * 8);
}

// Only the last result is usable. The others failed, need too much memory, or refuse to run.
int find(const Request& request, int wanted, int* found, Algorithm* results) {
  if (fake_cuda::note({.name = "cudnnFind"}) != cudaSuccess ||
      fake_cuda::reject_in_capture() != cudaSuccess)
    return kExecutionFailed;
  if (!is_sound(request)) return kBadParameter;
  const int math =
      request.window.math == CudnnApi::kFmaMath ? CudnnApi::kDefaultMath : request.window.math;
  const std::array<Algorithm, 4> all{
      {{4, CudnnApi::kNotSupported, -1, 0, 0, math, {}},
       {3, 0, 1, request.workspace_bytes + 1, 0, math, {}},
       {2, 0, 2, 0, 0, math, {}},
       {kUsableAlgorithm, 0, 3, needed_workspace(request), 0, math, {}}}};
  const bool refused = fake_cuda::state().trouble == "refused_strides" &&
                       request.role == Role::kFilter && request.window.stride[0] > 1;
  *found = std::min(wanted, refused ? 3 : 4);
  std::copy_n(all.begin(), *found, results);
  return 0;
}

std::string arithmetic_of(const Request& request) {
  const Tensor& tensor = request.tensors[0];
  const std::string layout = tensor.format == CudnnApi::kNhwc ? " NHWC" : " NCHW";
  if (tensor.type == CudnnApi::kFloat)
    return (request.window.math == CudnnApi::kFmaMath ? " fp32" : " tf32") + layout;
  return (tensor.type == CudnnApi::kHalf ? " fp16" : " bf16") + layout +
         (request.window.math == CudnnApi::kTensorOpMath ? "" : " without tensor cores");
}

fake_cuda::Demand demand_of(const Request& request) {
  using enum fake_cuda::Demand::Arithmetic;
  // Convolutions reach about this part of a GEMM's rate.
  constexpr double kEfficiency = 0.6;
  const auto [x, w, y] = request.order();
  const Tensor& filter = request.tensors[w];
  const auto bytes = request.tensors[x].bytes() + filter.bytes() + request.tensors[y].bytes();
  const double macs = static_cast<double>(request.tensors[y].elements()) *
                      static_cast<double>(filter.elements()) / filter.size[0];
  const auto of_floats = request.window.math == CudnnApi::kFmaMath ? kFp32 : kTf32;
  return {static_cast<double>(bytes), 2 * macs / kEfficiency,
          filter.type == CudnnApi::kFloat ? of_floats : kHalf};
}

int run(const char* name, const Request& request, int algorithm, float alpha, float beta) {
  if (!is_sound(request) || alpha != 1 || beta != 0 ||
      request.workspace_bytes < needed_workspace(request))
    return kBadParameter;
  if (algorithm != kUsableAlgorithm) return CudnnApi::kNotSupported;
  if (fake_cuda::state().trouble == "uncapturable_cudnn" &&
      fake_cuda::reject_in_capture() != cudaSuccess)
    return kExecutionFailed;
  record(request);
  const auto work = [request] {
    convolve(request);
    return cudaSuccess;
  };
  const cudaError_t error =
      fake_cuda::enqueue({.name = name + arithmetic_of(request)}, request.handle.stream,
                         fake_cuda::Job{work, demand_of(request)});
  return error == cudaSuccess ? 0 : kExecutionFailed;
}

template <typename Value>
int set(Value& to, const Value& value) {
  to = value;
  return 0;
}

}  // namespace

int objects() { return object_count(); }

std::vector<Operands> take_convolutions() {
  const std::lock_guard lock(fake_cuda::state().mutex);
  return std::exchange(recorded_convolutions(), {});
}

// NOLINTBEGIN(readability-identifier-naming): NVIDIA's names
extern "C" {

std::size_t cudnnGetVersion() { return 91900; }
const char* cudnnGetErrorString(int status) {
  if (status == kArchMismatch) return "CUDNN_STATUS_NOT_SUPPORTED_ARCH_MISMATCH";
  if (status == CudnnApi::kNotSupported) return "CUDNN_STATUS_NOT_SUPPORTED";
  return status == kBadParameter ? "CUDNN_STATUS_BAD_PARAM" : "CUDNN_STATUS_EXECUTION_FAILED";
}
int cudnnCreate(Handle** made) {
  const bool refused =
      fake_cuda::state().capability < 75 || fake_cuda::state().trouble == "refused_gpu";
  return refused ? kArchMismatch : create(made);
}
int cudnnDestroy(Handle* made) { return destroy(made); }
int cudnnCreateTensorDescriptor(Tensor** made) { return create(made); }
int cudnnDestroyTensorDescriptor(Tensor* made) { return destroy(made); }
int cudnnCreateFilterDescriptor(Tensor** made) { return create(made); }
int cudnnDestroyFilterDescriptor(Tensor* made) { return destroy(made); }
int cudnnCreateConvolutionDescriptor(Window** made) { return create(made); }
int cudnnDestroyConvolutionDescriptor(Window* made) { return destroy(made); }

int cudnnSetStream(Handle* handle, cudaStream_t stream) { return set(handle->stream, stream); }
int cudnnSetTensor4dDescriptor(Tensor* tensor, int format, int type, int n, int c, int h, int w) {
  return set(*tensor, {false, format, type, {n, c, h, w}});
}
int cudnnSetFilter4dDescriptor(Tensor* tensor, int type, int format, int k, int c, int h, int w) {
  return set(*tensor, {true, format, type, {k, c, h, w}});
}
int cudnnSetConvolution2dDescriptor(Window* window, int pad_h, int pad_w, int u, int v,
                                    int dilation_h, int dilation_w, int mode, int type) {
  if (mode != CudnnApi::kCrossCorrelation || type != CudnnApi::kFloat) return kBadParameter;
  return set(*window, {{pad_h, pad_w}, {u, v}, {dilation_h, dilation_w}});
}
int cudnnSetConvolutionGroupCount(Window* window, int groups) {
  return set(window->groups, groups);
}
int cudnnSetConvolutionMathType(Window* window, int math) { return set(window->math, math); }
int cudnnGetConvolution2dForwardOutputDim(Window* window, Tensor* x, Tensor* filter, int* n, int* c,
                                          int* h, int* w) {
  std::tie(*n, *c, *h, *w) = std::tuple_cat(window->output(*x, *filter));
  return 0;
}

int cudnnFindConvolutionForwardAlgorithmEx(Handle* handle, Tensor* a, void* a_data, Tensor* b,
                                           void* b_data, Window* window, Tensor* c, void* c_data,
                                           int wanted, int* found, Algorithm* results,
                                           void* workspace, std::size_t bytes) {
  return find({Role::kForward,
               *handle,
               {a->at(a_data), b->at(b_data), c->at(c_data)},
               *window,
               workspace,
               bytes},
              wanted, found, results);
}
int cudnnConvolutionForward(Handle* handle, const float* alpha, Tensor* a, void* a_data, Tensor* b,
                            void* b_data, Window* window, int algorithm, void* workspace,
                            std::size_t bytes, const float* beta, Tensor* c, void* c_data) {
  return run(__func__,
             {Role::kForward,
              *handle,
              {a->at(a_data), b->at(b_data), c->at(c_data)},
              *window,
              workspace,
              bytes},
             algorithm, *alpha, *beta);
}

int cudnnFindConvolutionBackwardDataAlgorithmEx(Handle* handle, Tensor* a, void* a_data, Tensor* b,
                                                void* b_data, Window* window, Tensor* c,
                                                void* c_data, int wanted, int* found,
                                                Algorithm* results, void* workspace,
                                                std::size_t bytes) {
  return find({Role::kData,
               *handle,
               {a->at(a_data), b->at(b_data), c->at(c_data)},
               *window,
               workspace,
               bytes},
              wanted, found, results);
}
int cudnnConvolutionBackwardData(Handle* handle, const float* alpha, Tensor* a, void* a_data,
                                 Tensor* b, void* b_data, Window* window, int algorithm,
                                 void* workspace, std::size_t bytes, const float* beta, Tensor* c,
                                 void* c_data) {
  return run(__func__,
             {Role::kData,
              *handle,
              {a->at(a_data), b->at(b_data), c->at(c_data)},
              *window,
              workspace,
              bytes},
             algorithm, *alpha, *beta);
}

int cudnnFindConvolutionBackwardFilterAlgorithmEx(Handle* handle, Tensor* a, void* a_data,
                                                  Tensor* b, void* b_data, Window* window,
                                                  Tensor* c, void* c_data, int wanted, int* found,
                                                  Algorithm* results, void* workspace,
                                                  std::size_t bytes) {
  return find({Role::kFilter,
               *handle,
               {a->at(a_data), b->at(b_data), c->at(c_data)},
               *window,
               workspace,
               bytes},
              wanted, found, results);
}
int cudnnConvolutionBackwardFilter(Handle* handle, const float* alpha, Tensor* a, void* a_data,
                                   Tensor* b, void* b_data, Window* window, int algorithm,
                                   void* workspace, std::size_t bytes, const float* beta, Tensor* c,
                                   void* c_data) {
  return run(__func__,
             {Role::kFilter,
              *handle,
              {a->at(a_data), b->at(b_data), c->at(c_data)},
              *window,
              workspace,
              bytes},
             algorithm, *alpha, *beta);
}

}  // extern "C"
// NOLINTEND(readability-identifier-naming)

}  // namespace mergewise::fake_cudnn
