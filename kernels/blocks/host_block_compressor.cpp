// SPDX-License-Identifier: Apache-2.0
#include "bench/core/error.hpp"
#include "bench/device/host/host_device.hpp"
#include "kernels/blocks/block_compressor.hpp"
#include "kernels/blocks/host_blocks.hpp"

#include <utility>

namespace mergewise {
namespace {

class HostStreamBlocks final : public StreamBlocks {
 public:
  HostStreamBlocks(BlockLayout layout, HostBlocks kernels)
      : layout_(std::move(layout)), kernels_(kernels) {}

  [[nodiscard]] const BlockLayout& layout() const override { return layout_; }
  void encode(const EncodeBlocks& call, Stream& stream) override {
    as_host(stream).enqueue([this, call] { kernels_.encode(layout_, call); });
  }
  void reduce(const ReduceBlocks& call, Stream& stream) override {
    as_host(stream).enqueue([this, call] { kernels_.reduce(layout_, call); });
  }
  void decode(const DecodeBlocks& call, Stream& stream) override {
    as_host(stream).enqueue([this, call] { kernels_.decode(layout_, call); });
  }

 private:
  BlockLayout layout_;
  HostBlocks kernels_;
};

class HostBlockCompressor final : public BlockCompressor {
 public:
  explicit HostBlockCompressor(CompressorSpec spec) : spec_(std::move(spec)) {}

  [[nodiscard]] const CompressorSpec& spec() const override { return spec_; }
  [[nodiscard]] std::unique_ptr<StreamBlocks> prepare(BlockLayout layout, DType dtype) override {
    MERGEWISE_CHECK(std::cmp_equal(layout.bits(), spec_.bits), "a layout for this compressor");
    return std::make_unique<HostStreamBlocks>(std::move(layout), HostBlocks{spec_.seed, dtype});
  }

 private:
  CompressorSpec spec_;
};

}  // namespace

std::unique_ptr<BlockCompressor> make_host_block_compressor(const CompressorSpec& spec) {
  return std::make_unique<HostBlockCompressor>(spec);
}

}  // namespace mergewise
