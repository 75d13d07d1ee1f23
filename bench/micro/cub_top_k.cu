// SPDX-License-Identifier: Apache-2.0
// Top-k with error feedback on cub::DeviceTopK, which race_gpu.py compiles as a peer of ours. Its
// entries are unsorted, and its ties are not reproducible.
#include <cub/device/device_topk.cuh>
#include <cuda/iterator>

namespace {

constexpr unsigned kThreads = 256;

struct Magnitude {
  __host__ __device__ unsigned operator()(float x) const {
    return cuda::std::bit_cast<unsigned>(x) & 0x7FFFFFFFU;
  }
};

__global__ void accumulate(const float4* __restrict__ gradient, float4* __restrict__ state,
                           unsigned quads) {
  const unsigned i = blockIdx.x * blockDim.x + threadIdx.x;
  if (i >= quads) return;
  const float4 added = gradient[i];
  const float4 kept = state[i];
  state[i] = {added.x + kept.x, added.y + kept.y, added.z + kept.z, added.w + kept.w};
}

__global__ void send(float* state, const unsigned* indices, float* values, unsigned k) {
  const unsigned j = blockIdx.x * blockDim.x + threadIdx.x;
  if (j >= k) return;
  values[j] = state[indices[j]];
  state[indices[j]] = 0;
}

}  // namespace

/// With a null `scratch`, it only stores the size that it needs in `bytes`. The gradient and the
/// state are padded to a multiple of four floats. The message has k indices and then k values.
extern "C" int cub_top_k(const float* gradient, float* state, unsigned n, unsigned k,
                         unsigned* message, void* scratch, size_t* bytes, cudaStream_t stream) {
  namespace execution = cuda::execution;
  const auto env = cuda::std::execution::env{
      cuda::stream_ref{stream}, execution::require(execution::determinism::not_guaranteed,
                                                   execution::output_ordering::unsorted)};
  const unsigned quads = (n + 3) / 4;
  if (scratch != nullptr) {
    accumulate<<<(quads + kThreads - 1) / kThreads, kThreads, 0, stream>>>(
        reinterpret_cast<const float4*>(gradient), reinterpret_cast<float4*>(state), quads);
  }
  const float* const sums = state;
  const cudaError_t error = cub::DeviceTopK::MaxPairs(
      scratch, *bytes, cuda::transform_iterator(sums, Magnitude{}), message + k,
      cuda::counting_iterator<unsigned>(0), message, n, k, env);
  if (error != cudaSuccess || scratch == nullptr) return error;
  send<<<(k + kThreads - 1) / kThreads, kThreads, 0, stream>>>(
      state, message, reinterpret_cast<float*>(message + k), k);
  return cudaGetLastError();
}
