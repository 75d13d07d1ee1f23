// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/cuda_call.hpp"
#include "kernels/blocks/block_compressor.hpp"
#include "kernels/blocks/cuda_blocks.hpp"

#include <utility>

namespace mergewise {
namespace {

class CudaStreamBlocks final : public StreamBlocks {
 public:
  CudaStreamBlocks(CudaDevice& device, BlockLayout layout, std::uint64_t seed, DType dtype)
      : device_(device), layout_(std::move(layout)), seed_(seed), dtype_(dtype) {
    const auto bytes = std::as_bytes(layout_.table());
    table_ = device.allocate(static_cast<Bytes>(bytes.size()));
    device.upload(bytes.data(), table_->data(), static_cast<Bytes>(bytes.size()));
  }

  [[nodiscard]] const BlockLayout& layout() const override { return layout_; }
  void encode(const EncodeBlocks& call, Stream& stream) override {
    enqueue(&CudaBlocks::encode, call, stream);
  }
  void reduce(const ReduceBlocks& call, Stream& stream) override {
    enqueue(&CudaBlocks::reduce, call, stream);
  }
  void decode(const DecodeBlocks& call, Stream& stream) override {
    enqueue(&CudaBlocks::decode, call, stream);
  }

 private:
  template <typename Stage, typename Call>
  void enqueue(Stage stage, const Call& call, Stream& stream) {
    const CudaBlocks kernels{seed_, dtype_, table_->data(), as_cuda(stream)};
    device_.make_current();
    launch_kernels(device_.gpu_rank(), [&] { (kernels.*stage)(layout_, call); });
  }

  CudaDevice& device_;
  BlockLayout layout_;
  std::uint64_t seed_;
  DType dtype_;
  std::unique_ptr<Buffer> table_;
};

class CudaBlockCompressor final : public BlockCompressor {
 public:
  CudaBlockCompressor(CudaDevice& device, CompressorSpec spec)
      : device_(device), spec_(std::move(spec)) {}

  [[nodiscard]] const CompressorSpec& spec() const override { return spec_; }
  [[nodiscard]] std::unique_ptr<StreamBlocks> prepare(BlockLayout layout, DType dtype) override {
    MERGEWISE_CHECK(std::cmp_equal(layout.bits(), spec_.bits), "a layout for this compressor");
    return std::make_unique<CudaStreamBlocks>(device_, std::move(layout), spec_.seed, dtype);
  }

 private:
  CudaDevice& device_;
  CompressorSpec spec_;
};

}  // namespace

std::unique_ptr<BlockCompressor> make_cuda_block_compressor(CudaDevice& device,
                                                            const CompressorSpec& spec) {
  return std::make_unique<CudaBlockCompressor>(device, spec);
}

}  // namespace mergewise
