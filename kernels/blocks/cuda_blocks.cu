// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/launch.cuh"
#include "kernels/blocks/block_kernels.cuh"
#include "kernels/blocks/cuda_blocks.hpp"

namespace mergewise {
namespace {

BlockView view_on_device(const BlockLayout& layout, const void* table) {
  if (table == nullptr || reinterpret_cast<std::uintptr_t>(table) % alignof(BlockTensor) != 0) {
    throw InputError("a call has no aligned copy of the bucket's layout: copy it to the GPU");
  }
  return layout.view(table);
}

LaunchShape shape_for_blocks(std::uint32_t count) {
  return shape_for(std::uint64_t{count} * blocks::kTeam);
}

template <unsigned kBits>
auto encode_kernel_for(DType dtype) {
  if (dtype == DType::kFloat32) return &blocks::encode_kernel<kBits, blocks::Fp32>;
  return dtype == DType::kFloat16 ? &blocks::encode_kernel<kBits, Fp16>
                                  : &blocks::encode_kernel<kBits, Bf16>;
}

template <unsigned kBits>
auto decode_kernel_for(DType dtype) {
  if (dtype == DType::kFloat32) return &blocks::decode_kernel<kBits, blocks::Fp32>;
  return dtype == DType::kFloat16 ? &blocks::decode_kernel<kBits, Fp16>
                                  : &blocks::decode_kernel<kBits, Bf16>;
}

}  // namespace

void CudaBlocks::encode(const BlockLayout& layout, const EncodeBlocks& call) const {
  if (!has_work(layout, call)) return;
  const auto kernel =
      layout.bits() == 8 ? encode_kernel_for<8>(dtype) : encode_kernel_for<4>(dtype);
  launch(Kernel{"encode_blocks", kernel},
         shape_for_blocks(call.share_count * layout.share_blocks()), stream,
         view_on_device(layout, table), call, layout.first_element(call.first_share),
         blocks::sender_key(seed, call.step, call.sender));
}

void CudaBlocks::reduce(const BlockLayout& layout, const ReduceBlocks& call) const {
  if (!has_work(layout, call)) return;
  const auto kernel = layout.bits() == 8 ? &blocks::reduce_kernel<8> : &blocks::reduce_kernel<4>;
  launch(Kernel{"reduce_blocks", kernel}, shape_for_blocks(layout.share_blocks()), stream,
         view_on_device(layout, table), call,
         blocks::sender_key(seed, call.step, blocks::kReducer));
}

void CudaBlocks::decode(const BlockLayout& layout, const DecodeBlocks& call) const {
  if (!has_work(layout, call)) return;
  const auto kernel =
      layout.bits() == 8 ? decode_kernel_for<8>(dtype) : decode_kernel_for<4>(dtype);
  launch(Kernel{"decode_blocks", kernel}, shape_for_blocks(layout.blocks()), stream,
         view_on_device(layout, table), call);
}

}  // namespace mergewise
