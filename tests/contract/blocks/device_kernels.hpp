// SPDX-License-Identifier: Apache-2.0
// Runs the kernels in a device's memory, as the replay does and as the C interface's caller does.
#pragma once

#include "bench/device/cuda/cuda_device.hpp"
#include "kernels/blocks/block_compressor.hpp"
#include "kernels/capi/mergewise.h"
#include "tests/contract/blocks/exchange.hpp"

#include <memory>
#include <stdexcept>

namespace mergewise::test {

inline std::unique_ptr<Buffer> copy_on(Device& device, std::span<const std::byte> bytes) {
  auto buffer = device.allocate(static_cast<Bytes>(std::max<std::size_t>(bytes.size(), 1)));
  if (!bytes.empty()) device.upload(bytes.data(), buffer->data(), static_cast<Bytes>(bytes.size()));
  return buffer;
}

/// `run` enqueues the call on the stream, and waits for it.
inline Kernels in_memory_of(const std::shared_ptr<Device>& device,
                            const std::function<void(const Job&, const AnyCall&, Stream&)>& run) {
  return [=](const Job& job, AnyCall call, const Message& input, Message& output) {
    const auto input_there = copy_on(*device, input);
    const auto output_there = copy_on(*device, output);
    point_at(call, input_there->data(), output_there->data());
    run(job, call, *device->create_stream(StreamRole::kCommunication));
    device->download(output_there->data(), output.data(), static_cast<Bytes>(output.size()));
  };
}

inline Kernels stream_kernels(
    const std::shared_ptr<Device>& device,
    const std::function<std::unique_ptr<BlockCompressor>(const CompressorSpec&)>& make) {
  return in_memory_of(device, [make](const Job& job, const AnyCall& call, Stream& stream) {
    const auto compressor = make(compressor_spec("int" + std::to_string(job.bits), {}, job.seed));
    const auto bucket = compressor->prepare(job.layout(), job.dtype);
    std::visit(ByStage{[&](const EncodeBlocks& stage) { bucket->encode(stage, stream); },
                       [&](const ReduceBlocks& stage) { bucket->reduce(stage, stream); },
                       [&](const DecodeBlocks& stage) { bucket->decode(stage, stream); }},
               call);
    stream.synchronize();
  });
}

inline Kernels gpu_kernels(const std::shared_ptr<CudaDevice>& device) {
  return stream_kernels(device, [device](const CompressorSpec& spec) {
    return make_cuda_block_compressor(*device, spec);
  });
}

/// Completes `given`, which has the layout, the stream and the seed, and returns the call's status.
inline int call_capi(const MwBlocks* blocks, MwBlocksCall given, const AnyCall& call) {
  std::visit(
      [&](const auto& stage) {
        given.input = stage.input;
        given.output = stage.output;
      },
      call);
  if (const auto* const encode = std::get_if<EncodeBlocks>(&call)) {
    given.stride = encode->stride;
    given.step = encode->step;
    given.sender = encode->sender;
    given.first_share = encode->first_share;
    given.share_count = encode->share_count;
    given.inputs = encode->inputs;
    given.factor = encode->scale;
    return mw_blocks_encode(blocks, &given);
  }
  if (const auto* const reduce = std::get_if<ReduceBlocks>(&call)) {
    given.step = reduce->step;
    given.first_share = reduce->share;
    given.inputs = reduce->inputs;
    given.factor = reduce->divisor;
    return mw_blocks_reduce(blocks, &given);
  }
  given.is_sum = std::get<DecodeBlocks>(call).mean ? 0 : 1;
  return mw_blocks_decode(blocks, &given);
}

/// `handle_of` returns what the C interface takes for a stream.
inline Kernels capi_kernels(const std::shared_ptr<Device>& device, void* (*handle_of)(Stream&)) {
  return in_memory_of(device, [=](const Job& job, const AnyCall& call, Stream& stream) {
    const auto require = [](int status) {
      if (status != 0) throw std::runtime_error(mw_error());
    };
    MwBlocks* opened = nullptr;
    require(mw_blocks_open(job.bits, job.ranks(),
                           static_cast<std::uint32_t>(job.tensors.ids.size()),
                           job.tensors.sizes.data(), job.tensors.ids.data(), &opened));
    const std::unique_ptr<MwBlocks, void (*)(MwBlocks*)> blocks(opened, mw_blocks_close);
    std::uint64_t bytes = 0;
    const auto* const layout = static_cast<const std::byte*>(mw_blocks_layout(opened, &bytes));
    const auto layout_there = copy_on(*device, {layout, bytes});
    MwBlocksCall given{};
    given.layout = layout_there->data();
    given.stream = handle_of(stream);
    given.seed = job.seed;
    given.dtype = static_cast<std::uint32_t>(job.dtype);
    require(call_capi(opened, given, call));
    stream.synchronize();
  });
}

inline void expect_capi_like_baseline(const Kernels& capi) {
  for (const std::uint32_t width : {8U, 4U}) {
    for (const DType dtype : {DType::kFloat32, DType::kFloat16, DType::kBfloat16}) {
      const Job job{width, {{5, 0, 1300, 128}, {9, 2, 4, 0}}, 3, 2, dtype};
      expect_like_baseline(capi, job, gradients_for(job));
    }
    const Job overflowing{width, {{3}, {0}}, 2, 1, DType::kFloat16, false};
    expect_like_baseline(capi, overflowing, std::vector(2, Floats(3, 60000)));
  }
}

}  // namespace mergewise::test
