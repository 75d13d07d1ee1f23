// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/calibration/compression_error.hpp"

#include "bench/runtime/replay/gradients.hpp"
#include "bench/runtime/replay/local_collective.hpp"
#include "bench/runtime/replay/two_round_reference.hpp"
#include "bench/stats/random.hpp"
#include "kernels/compress/host_compressor.hpp"
#include "kernels/compress/widening.hpp"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>

namespace mergewise {
namespace {

constexpr std::size_t kMinTensorElements = 64;  // No tensor is truncated below this.

using Floats = std::vector<float>;
using Bytewise = std::vector<std::byte>;

struct SyntheticGradients {
  std::vector<std::size_t> elements;  // of each tensor
  std::vector<bool> vectors;          // whether each tensor is one-dimensional
  std::vector<float> scales;
  DType dtype;

  SyntheticGradients(const std::vector<ProfileTensor>& tensors, DType grad_dtype)
      : dtype(grad_dtype) {
    const std::size_t max_elements =
        std::max(kMinTensorElements, kErrorElements / std::max<std::size_t>(tensors.size(), 1));
    float scale = 1;
    for (std::size_t i = 0; i < tensors.size(); ++i) {
      const bool same_layer =
          i > 0 && !tensors[i].layer.empty() && tensors[i].layer == tensors[i - 1].layer;
      if (i > 0 && !same_layer) scale = scale == 1 ? 1 / kErrorScales : 1;
      const auto whole = static_cast<std::size_t>(tensors[i].bytes / size_of(dtype));
      elements.push_back(std::min(whole, max_elements));
      vectors.push_back(tensors[i].shape.size() == 1);
      scales.push_back(scale);
    }
  }

  // One rank's gradient of the tensors [begin, end).
  [[nodiscard]] Floats gradient(std::size_t begin, std::size_t end, std::uint64_t rank) const {
    Floats values;
    for (std::size_t tensor = begin; tensor < end; ++tensor) {
      Floats shared(elements[tensor]);
      Floats own(elements[tensor]);
      fill_normal(shared, 2 * tensor);
      fill_normal(own, (2 * tensor + 1) << 8U | rank);
      for (std::size_t i = 0; i < shared.size(); ++i) {
        values.push_back(scales[tensor] * (shared[i] + own[i]));
      }
    }
    round_to(dtype, values);
    return values;
  }
};

// Returns a bucket's exact mean and its decompressed mean.
std::pair<Floats, Floats> means(Compressor& compressor, const SyntheticGradients& synthetic,
                                const Group& group) {
  const auto part_of = [&](const auto& values) {
    return std::decay_t<decltype(values)>(values.begin() + static_cast<std::ptrdiff_t>(group.begin),
                                          values.begin() + static_cast<std::ptrdiff_t>(group.end));
  };
  const BucketLayout layout(static_cast<std::uint32_t>(group.begin), part_of(synthetic.elements),
                            part_of(synthetic.vectors));
  Floats exact(layout.elements());
  Bytewise message(compressor.message_bytes(layout));
  std::vector<std::uint64_t> scratch(compressor.scratch_bytes(layout) / sizeof(std::uint64_t) + 1);
  Bytewise received(received_size(compressor, message.size(), kErrorRanks));
  std::vector<std::uint64_t> sizes;
  // The step comes after the compressor's warm-up, whose density plans ignore.
  CompressStep step{static_cast<std::uint32_t>(compressor.spec().warm_up), 0, kErrorRanks};
  for (std::size_t rank = 0; rank < std::size_t{kErrorRanks}; ++rank) {
    const Floats gradient = synthetic.gradient(group.begin, group.end, rank);
    for (std::size_t i = 0; i < exact.size(); ++i) exact[i] += gradient[i] / kErrorRanks;
    Floats memory(compressor.state_floats() * gradient.size());
    step.rank = static_cast<std::uint16_t>(rank);
    CompressStats facts;
    compressor.compress(layout, step, gradient, memory, message,
                        std::as_writable_bytes(std::span(scratch)), facts);
    if (compressor.has_variable_size()) sizes.push_back(facts.bytes);
    receive_message(compressor, message, static_cast<int>(rank), received);
  }
  Floats mean(exact.size());
  compressor.decompress(layout, step, received, sizes, mean);
  round_to(synthetic.dtype, mean);
  return {std::move(exact), std::move(mean)};
}

// Does the same for int8 and int4.
std::pair<Floats, Floats> two_round_means(const CompressorSpec& spec,
                                          const SyntheticGradients& synthetic, const Group& group) {
  Floats exact;
  Floats mean;
  for (std::size_t tensor = group.begin; tensor < group.end; ++tensor) {
    const std::size_t first = mean.size();
    mean.resize(first + synthetic.elements[tensor]);
    exact.resize(mean.size());
    const auto gradient_of = [&](int rank, std::span<float> values) {
      const Floats gradient =
          synthetic.gradient(tensor, tensor + 1, static_cast<std::uint64_t>(rank));
      std::ranges::copy(gradient, values.begin());
      for (std::size_t i = 0; i < gradient.size(); ++i)
        exact[first + i] += gradient[i] / kErrorRanks;
    };
    two_round_mean(spec, flat_topology(kErrorRanks), 0, static_cast<std::uint32_t>(tensor),
                   gradient_of, std::span(mean).subspan(first));
  }
  round_to(synthetic.dtype, mean);
  return {std::move(exact), std::move(mean)};
}

}  // namespace

std::optional<CompressionError> compression_error(const CompressorSpec& spec, const MergePlan& plan,
                                                  const std::vector<ProfileTensor>& tensors,
                                                  DType grad_dtype) {
  if (spec.id == "none" || spec.id == "signsgd" || spec.id == "signum") return std::nullopt;
  const SyntheticGradients synthetic(tensors, grad_dtype);
  const auto compressor = spec.bits == 0 ? make_host_compressor(spec) : nullptr;
  double squared_error = 0;
  double all = 0;
  double worst = 0;
  for (const Group& group : plan.groups) {
    const auto [exact, mean] =
        compressor ? means(*compressor, synthetic, group) : two_round_means(spec, synthetic, group);
    std::size_t element = 0;
    for (std::size_t tensor = group.begin; tensor < group.end; ++tensor) {
      double off = 0;
      double size = 0;
      for (std::size_t i = 0; i < synthetic.elements[tensor]; ++i, ++element) {
        off += std::pow(double{mean[element]} - double{exact[element]}, 2);
        size += std::pow(double{exact[element]}, 2);
      }
      squared_error += off;
      all += size;
      if (size > 0) worst = std::max(worst, off / size);
    }
  }
  if (all == 0) return std::nullopt;
  return CompressionError{std::sqrt(squared_error / all), std::sqrt(worst)};
}

}  // namespace mergewise
