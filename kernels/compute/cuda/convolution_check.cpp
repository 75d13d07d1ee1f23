// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/cuda/convolution_check.hpp"

#include "bench/core/error.hpp"
#include "bench/device/cuda/cuda_call.hpp"
#include "kernels/compress/widening.hpp"
#include "kernels/compute/cuda/memory_work.hpp"
#include "kernels/compute/gemm_elements.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

namespace mergewise {
namespace {

struct TensorLayout {
  std::int64_t channels;
  Convolution::Pair size;
  bool channels_last;

  [[nodiscard]] std::int64_t at(std::int64_t n, std::int64_t c, std::int64_t h,
                                std::int64_t w) const {
    if (channels_last) return ((n * size[0] + h) * size[1] + w) * channels + c;
    return ((n * channels + c) * size[0] + h) * size[1] + w;
  }
};

// The three tensors follow each other, in the inputs and in the outputs alike.
struct TensorPlaces {
  explicit TensorPlaces(const Convolution& shape)
      : w(padded(shape.inputs())), y(w + padded(shape.weights())), end(y + shape.outputs()) {}
  static std::int64_t padded(std::int64_t elements) { return (elements + 127) / 128 * 128; }
  std::int64_t w;
  std::int64_t y;
  std::int64_t end;
};

// Returns Y, dX and dW, in the order of GemmRole, for inputs that gemm_input() gives.
std::array<std::vector<float>, 3> convolve_on_cpu(const Convolution& shape, bool channels_last) {
  const TensorPlaces places(shape);
  const TensorLayout xs{shape.in_channels, shape.image, channels_last};
  const TensorLayout ws{shape.in_channels / shape.groups, shape.kernel, channels_last};
  const TensorLayout ys{shape.out_channels, {shape.output(0), shape.output(1)}, channels_last};
  const auto zeros = [](std::int64_t count) {
    return std::vector<float>(static_cast<std::size_t>(count));
  };
  std::array results{zeros(shape.outputs()), zeros(shape.inputs()), zeros(shape.weights())};
  for (std::int64_t product = 0; product < shape.outputs() * shape.window(); ++product) {
    std::int64_t n = product;
    const auto next = [&n](std::int64_t size) { return std::exchange(n, n / size) % size; };
    const std::int64_t r = next(ws.size[0]), s = next(ws.size[1]), c = next(ws.channels);
    const std::int64_t p = next(ys.size[0]), q = next(ys.size[1]), k = next(ys.channels);
    const std::int64_t row = p * shape.stride[0] + r * shape.dilation[0] - shape.padding[0];
    const std::int64_t column = q * shape.stride[1] + s * shape.dilation[1] - shape.padding[1];
    if (row < 0 || row >= xs.size[0] || column < 0 || column >= xs.size[1]) continue;
    const std::int64_t group = k / (ys.channels / shape.groups);
    const std::int64_t x = xs.at(n, group * ws.channels + c, row, column);
    const std::int64_t w = ws.at(k, c, r, s);
    const std::int64_t y = ys.at(n, k, p, q);
    results[0][static_cast<std::size_t>(y)] += gemm_input(x) * gemm_input(places.w + w);
    results[1][static_cast<std::size_t>(x)] += gemm_input(places.y + y) * gemm_input(places.w + w);
    results[2][static_cast<std::size_t>(w)] += gemm_input(places.y + y) * gemm_input(x);
  }
  return results;
}

std::vector<float> download_floats(Device& device, const std::byte* from, std::size_t count,
                                   DType dtype) {
  std::vector<float> floats(count);
  std::vector<std::uint16_t> halves(count);
  void* const to = dtype == DType::kFloat32 ? static_cast<void*>(floats.data()) : halves.data();
  device.download(from, static_cast<std::byte*>(to), static_cast<Bytes>(count) * size_of(dtype));
  if (dtype != DType::kFloat32) widen(dtype, halves.data(), floats);
  return floats;
}

// The inputs are exact in every precision, but outputs and Winograd's transforms are rounded.
float tolerance_for(const std::vector<float>& expected, GemmPrecision precision) {
  const auto [lowest, highest] = std::ranges::minmax_element(expected);
  return std::max(-*lowest, *highest) * (precision == GemmPrecision::kFp32 ? 0.001F : 0.02F);
}

}  // namespace

void check_convolution_values(CudaDevice& device, Cudnn& cudnn, const Convolution& shape,
                              GemmPrecision precision) {
  constexpr std::array kNames{"output", "data gradient", "weight gradient"};
  const DType dtype = stored_as(precision);
  const TensorPlaces places(shape);
  const auto inputs = device.allocate(places.end * size_of(dtype));
  const auto searched = device.allocate(places.end * size_of(dtype));
  const auto workspace = device.allocate(convolution_workspace(shape));
  const auto stream = device.create_stream(StreamRole::kCompute);
  launch_kernels(device.gpu_rank(),
                 [&] { enqueue_inputs(inputs->data(), inputs->size(), dtype, as_cuda(*stream)); });
  stream->synchronize();
  const auto results = convolve_on_cpu(shape, dtype != DType::kFloat32);
  for (std::size_t index = 0; index < results.size(); ++index) {
    const auto role = static_cast<GemmRole>(index);
    ConvolutionBuffers buffers{.inputs = inputs->data(),
                               .outputs = searched->data(),
                               .workspace = workspace->data(),
                               .w_begin = places.w,
                               .y_begin = places.y};
    const Cudnn::Operation& operation = cudnn.prepare(shape, precision, role, buffers);
    // The search has left right values in its buffer, so the check takes a new one.
    const auto outputs = device.allocate(searched->size());
    buffers.outputs = outputs->data();
    cudnn.enqueue(operation, buffers, *stream);
    stream->synchronize();
    const std::vector<float>& expected = results[index];
    const Bytes offset = std::array{places.y, std::int64_t{0}, places.w}.at(index) * size_of(dtype);
    const auto found = download_floats(device, outputs->data() + offset, expected.size(), dtype);
    const float tolerance = tolerance_for(expected, precision);
    for (std::size_t i = 0; i < found.size(); ++i) {
      if (std::fabs(found[i] - expected[i]) <= tolerance) continue;
      throw VerificationError(fmt::format(
          "element {} of a convolution's {} in {} is {} with cuDNN {}, expected the CPU's {}", i,
          kNames.at(index), to_string(precision), found[i], cudnn.version(), expected[i]));
    }
  }
}

}  // namespace mergewise
