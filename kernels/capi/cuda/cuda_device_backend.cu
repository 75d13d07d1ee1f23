// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/requirements.hpp"
#include "kernels/blocks/cuda_blocks.hpp"
#include "kernels/capi/carry_over.hpp"
#include "kernels/capi/device_backend.hpp"
#include "kernels/compress/arguments.hpp"
#include "kernels/compress/cuda_workspace.hpp"
#include "kernels/primitives/cuda/cuda_primitives.cuh"

#include <algorithm>
#include <string>

namespace mergewise::capi {

struct OnlyCount {
  MERGEWISE_HD void operator()(std::uint64_t, float) const {}
};

struct SetNan {
  float* values;
  MERGEWISE_HD void operator()(std::uint64_t i) const { values[i] = float_of(0x7FC00000); }
};

__global__ static void carry_over_kernel(MwCarry carry) {
  const CarryOver step(carry);
  cuda::for_each_loaded(
      cuda::of_grid(carry.floats), [&](std::uint64_t i) { return step.source[i]; }, step);
}

void carry_over(const MwCarry& carry) {
  if (carry.floats == 0) return;
  check_cuda(cudaSetDevice(carry.device), "selecting the GPU");
  launch(Kernel{"carry_over", &carry_over_kernel}, shape_for((carry.floats - 1) / 4 + 1),
         static_cast<cudaStream_t>(carry.stream), carry);
}

class CudaDeviceBackend final : public DeviceBackend {
 public:
  explicit CudaDeviceBackend(const CompressorSpec& spec)
      : compressor_(make_compressor_with_workspace(spec, &workspace_)) {}

  [[nodiscard]] Compressor& compressor() const override { return *compressor_; }

  [[nodiscard]] std::vector<std::byte> layout_of(const BucketLayout& bucket) const override {
    return packed_layout(bucket);
  }

  [[nodiscard]] std::uint64_t scratch_bytes(const BucketLayout& bucket) const override {
    const std::uint64_t n = bucket.elements();
    const std::string& id = compressor_->spec().id;
    // Partial sums take at most 12 bytes per chunk, and only tensors of several chunks need them.
    // QSGD buckets of just over one chunk have the most chunks: two each.
    const std::uint64_t sums = 12 * (2 * (n / kChunk + 1) + bucket.tensors());
    if (id != "topk" && id != "dgc") return sums;
    return std::max(sums, CudaPrimitives::top_k_scratch(n));
  }

  [[nodiscard]] bool kernels_handle_flags(const BucketLayout& bucket) const override {
    const CompressorSpec& spec = compressor_->spec();
    return spec.id == "topk" && !spec.compact_entries && bucket.elements() > 0;
  }

  void set_workspace(const Workspace& workspace) override {
    // This library has a copy of CUDA's runtime to itself, and calls come from several threads.
    check_cuda(cudaSetDevice(workspace.device), "selecting the GPU");
    workspace_ = {.stream = workspace.stream,
                  .layout = workspace.layout,
                  .scratch = workspace.scratch,
                  .sent_flag = workspace.sent_flag,
                  .received_flags = workspace.received_flags};
  }
  void find_overflow(std::span<const float> values, CompressStats* stats) override {
    on().for_each_counted(values.size(), GradientWithResidual{values.data(), nullptr}, OnlyCount{},
                          stats);
  }
  void write(const WriteTrailer& trailer) override { on().for_each(1, trailer); }
  void read(const ReadSizes& sizes) override { on().for_each(sizes.count(), sizes); }
  void spread_overflow(const OverflowFlags& flags, std::span<float> values) override {
    on().for_each_if_overflowed(flags, values.size(), SetNan{values.data()});
  }

 private:
  [[nodiscard]] CudaPrimitives on() const {
    return CudaPrimitives(static_cast<cudaStream_t>(workspace_.stream), nullptr);
  }

  CudaWorkspace workspace_;
  std::unique_ptr<Compressor> compressor_;
};

std::unique_ptr<DeviceBackend> make_device_backend(const CompressorSpec& spec) {
  return std::make_unique<CudaDeviceBackend>(spec);
}

static CudaBlocks blocks_on(const MwBlocksCall& where) {
  check_cuda(cudaSetDevice(where.device), "selecting the GPU");
  return {where.seed, dtype_of(where), where.layout, static_cast<cudaStream_t>(where.stream)};
}

void run_blocks(const BlockLayout& layout, const MwBlocksCall& where, const EncodeBlocks& call) {
  blocks_on(where).encode(layout, call);
}

void run_blocks(const BlockLayout& layout, const MwBlocksCall& where, const ReduceBlocks& call) {
  blocks_on(where).reduce(layout, call);
}

void run_blocks(const BlockLayout& layout, const MwBlocksCall& where, const DecodeBlocks& call) {
  blocks_on(where).decode(layout, call);
}

void check_device(std::int32_t device) {
  int driver = 0;
  check_cuda(cudaDriverGetVersion(&driver), "asking for the driver's version");
  if (driver / kCudaMajor < CUDART_VERSION / kCudaMajor) {
    const std::string found = driver == 0
                                  ? "there is none"
                                  : "this one is for CUDA " + std::to_string(driver / kCudaMajor);
    throw UnsupportedError("the compression kernels need an NVIDIA driver for CUDA " +
                           std::to_string(CUDART_VERSION / kCudaMajor) + ", but " + found + ": " +
                           fix_for_driver(driver, CUDART_VERSION));
  }
  cudaDeviceProp properties{};
  check_cuda(cudaGetDeviceProperties(&properties, device), "asking for the GPU's properties");
  const int oldest = std::min({__CUDA_ARCH_LIST__}) / 10;
  const int capability = 10 * properties.major + properties.minor;
  if (capability < oldest) {
    const auto text = [](int n) { return std::to_string(n / 10) + "." + std::to_string(n % 10); };
    throw UnsupportedError("the compression kernels need compute capability " + text(oldest) +
                           " or later, but GPU " + std::to_string(device) + " has " +
                           text(capability) + ": " +
                           fix_for_gpu(capability, "only 'int8' and 'int4' work without them"));
  }
}

}  // namespace mergewise::capi
