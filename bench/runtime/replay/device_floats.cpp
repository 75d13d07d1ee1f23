// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/device_floats.hpp"

#include "kernels/compress/widening.hpp"

#include <algorithm>

namespace mergewise {
namespace {

constexpr std::size_t kPiece = std::size_t{1} << 17U;  // 512 KiB

}  // namespace

std::byte* DeviceFloats::stage(std::size_t count) {
  piece_.resize(std::min(count, kPiece));
  if (dtype_ == DType::kFloat32) return reinterpret_cast<std::byte*>(piece_.data());
  halves_.resize(piece_.size());
  return reinterpret_cast<std::byte*>(halves_.data());
}

void DeviceFloats::fill(void* to, std::size_t count,
                        const std::function<void(std::span<float>, std::size_t)>& make) {
  std::byte* const staged = stage(count);
  for (std::size_t first = 0; first < count; first += kPiece) {
    const std::span<float> piece(piece_.data(), std::min(count - first, kPiece));
    make(piece, first);
    if (dtype_ != DType::kFloat32) narrow(dtype_, piece, halves_.data());
    device_.upload(staged, static_cast<std::byte*>(to) + bytes_of(first), bytes_of(piece.size()));
  }
}

void DeviceFloats::clear(void* to, std::size_t count) {
  // The piece keeps its zeros from one turn to the next.
  fill(to, count, [](std::span<float> piece, std::size_t first) {
    if (first == 0) std::ranges::fill(piece, 0.0F);
  });
}

void DeviceFloats::read(const void* from, std::size_t count,
                        const std::function<void(std::span<const float>, std::size_t)>& look) {
  std::byte* const staged = stage(count);
  for (std::size_t first = 0; first < count; first += kPiece) {
    const std::span<float> piece(piece_.data(), std::min(count - first, kPiece));
    device_.download(static_cast<const std::byte*>(from) + bytes_of(first), staged,
                     bytes_of(piece.size()));
    if (dtype_ != DType::kFloat32) widen(dtype_, halves_.data(), piece);
    look(piece, first);
  }
}

}  // namespace mergewise
