// SPDX-License-Identifier: Apache-2.0
#include "kernels/blocks/host_blocks.hpp"
#include "kernels/capi/carry_over.hpp"
#include "kernels/capi/device_backend.hpp"
#include "kernels/compress/host_compressor.hpp"
#include "kernels/primitives/finite.hpp"

#include <algorithm>
#include <limits>

namespace mergewise::capi {
namespace {

// This backend uses no thread pool. Calls come from Gloo's threads too, and the other cores are
// busy with the backward pass.
class HostDeviceBackend final : public DeviceBackend {
 public:
  explicit HostDeviceBackend(const CompressorSpec& spec)
      : compressor_(make_host_compressor(spec)) {}

  [[nodiscard]] Compressor& compressor() const override { return *compressor_; }
  [[nodiscard]] std::vector<std::byte> layout_of(const BucketLayout&) const override { return {}; }
  [[nodiscard]] std::uint64_t scratch_bytes(const BucketLayout&) const override { return 0; }
  [[nodiscard]] bool kernels_handle_flags(const BucketLayout&) const override { return false; }

  void set_workspace(const Workspace&) override {}
  void find_overflow(std::span<const float> values, CompressStats* stats) override {
    std::uint32_t found = 0;
    for (const float value : values) found |= is_nan(value) || is_infinite(value) ? 1U : 0U;
    stats->nans += found;
  }
  void write(const WriteTrailer& trailer) override { trailer(0); }
  void read(const ReadSizes& sizes) override {
    for (std::uint64_t j = 0; j < sizes.count(); ++j) sizes(j);
  }
  void spread_overflow(const OverflowFlags& flags, std::span<float> values) override {
    if (!flags.any()) return;
    std::ranges::fill(values, std::numeric_limits<float>::quiet_NaN());
  }

 private:
  std::unique_ptr<Compressor> compressor_;
};

}  // namespace

std::unique_ptr<DeviceBackend> make_device_backend(const CompressorSpec& spec) {
  return std::make_unique<HostDeviceBackend>(spec);
}

void carry_over(const MwCarry& carry) {
  const CarryOver step(carry);
  if (step.changes_state()) {
    for (std::uint64_t i = 0; i < carry.floats; ++i) step(i, step.source[i]);
  } else {
    // The usual case has a loop of its own, which the compiler vectorizes.
    std::transform(carry.state, carry.state + carry.floats, carry.copy,
                   [](float x) { return CarryOver::saved(x); });
  }
}

void run_blocks(const BlockLayout& layout, const MwBlocksCall& where, const EncodeBlocks& call) {
  HostBlocks{where.seed, dtype_of(where)}.encode(layout, call);
}

void run_blocks(const BlockLayout& layout, const MwBlocksCall& where, const ReduceBlocks& call) {
  HostBlocks{where.seed}.reduce(layout, call);
}

void run_blocks(const BlockLayout& layout, const MwBlocksCall& where, const DecodeBlocks& call) {
  HostBlocks{where.seed, dtype_of(where)}.decode(layout, call);
}

void check_device(std::int32_t /*device*/) {}

}  // namespace mergewise::capi
