// SPDX-License-Identifier: Apache-2.0
#include "kernels/compress/compressor.hpp"

#include "bench/core/error.hpp"
#include "kernels/primitives/sparse_entries.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

constexpr double kFirstDensity = 0.25;  // at the start of a warm-up

}  // namespace

std::size_t Compressor::state_floats() const {
  if (spec_.memory == "none") return 0;
  return spec_.memory == "velocity" ? 2 : 1;
}

void Compressor::compress(const BucketLayout& bucket, const CompressStep& step,
                          std::span<const float> gradient, std::span<float> state,
                          std::span<std::byte> message, std::span<std::byte> scratch,
                          CompressStats& stats) {
  MERGEWISE_CHECK(gradient.size() == bucket.elements(), "a gradient of another size");
  MERGEWISE_CHECK(state.size() == state_floats() * bucket.elements(), "a state of another size");
  MERGEWISE_CHECK(message.size() >= message_bytes_in(bucket, step.iteration),
                  "too small a message");
  MERGEWISE_CHECK(scratch.size() >= scratch_bytes(bucket), "too little scratch");
  for (const std::byte* const begin : {message.data(), scratch.data()}) {
    MERGEWISE_CHECK(reinterpret_cast<std::uintptr_t>(begin) % sizeof(std::uint64_t) == 0,
                    "message and scratch are aligned to 8 bytes");
  }
  if (parts() > 1 && index_bytes(bucket.elements()) != sizeof(float)) {
    throw InputError(fmt::format(
        "compressor '{}': a bucket of {} elements has indices larger than its values, expected at "
        "most 2^31 - 1 elements if they are sent separately; set messages: 1",
        spec_.id, bucket.elements()));
  }
  make_message(bucket, step, gradient, state, message, scratch, stats);
}

void Compressor::decompress(const BucketLayout& bucket, const CompressStep& step,
                            std::span<const std::byte> received,
                            std::span<const std::uint64_t> bytes, std::span<float> mean,
                            std::uint64_t stride) const {
  const std::uint64_t full = message_bytes(bucket);
  if (stride == 0) stride = full;
  const std::uint64_t last = message_bytes_in(bucket, step.iteration);
  MERGEWISE_CHECK(stride >= (parts() == 1 ? last : full), "messages that overlap");
  MERGEWISE_CHECK(received.size() >= stride * (summed_as() ? 0 : step.ranks - 1) + last,
                  "a message is missing");
  MERGEWISE_CHECK(bytes.size() == (has_variable_size() ? step.ranks : 0),
                  "sizes of another number of ranks");
  MERGEWISE_CHECK(mean.size() == bucket.elements(), "a mean of another size");
  make_mean(bucket, step, received, bytes, mean, stride);
}

std::uint64_t Compressor::selected(const BucketLayout& bucket, double density) const {
  const std::uint64_t n = bucket.elements() - (spec_.dense_vectors ? bucket.vector_elements() : 0);
  const double wanted = std::floor(density * static_cast<double>(n));
  return std::min(n, std::max<std::uint64_t>(1, static_cast<std::uint64_t>(wanted)));
}

double Compressor::largest_density() const {
  return spec_.warm_up > 0 ? std::max(kFirstDensity, spec_.density) : spec_.density;
}

double Compressor::density_at(std::uint32_t iteration) const {
  if (iteration >= spec_.warm_up) return spec_.density;
  const double done = static_cast<double>(iteration) / static_cast<double>(spec_.warm_up);
  return kFirstDensity * std::pow(spec_.density / kFirstDensity, done);
}

}  // namespace mergewise
