// SPDX-License-Identifier: Apache-2.0
#include "kernels/primitives/host/top_k.hpp"

#include "bench/core/error.hpp"
#include "kernels/primitives/host/top_k_loops.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <functional>
#include <numeric>
#include <optional>

namespace mergewise {
namespace {

// Inputs up to this size are searched directly, without a sample.
constexpr std::int64_t kSmall = 1 << 14;
// Inputs up to this size stay in a cache between passes. Small histograms, which are cheaper to
// clear, are then worth an extra pass.
constexpr std::int64_t kCached = 1 << 18;
// Waking a thread costs about as much as reading this many elements.
constexpr std::int64_t kMinParallelElements = 1 << 16;
// A sampled element costs a cache miss, so a denser sample would take as long as a whole pass.
constexpr std::int64_t kSampleStride = 256;
constexpr std::int64_t kMinSample = 1 << 10;
constexpr std::int64_t kMaxSample = 1 << 15;

// The position and the width of one radix digit in the magnitude's 31 bits.
struct Digit {
  int shift;
  int bits;
  int copies;
};
constexpr std::array<Digit, 3> kCachedDigits{{{20, 11, 2}, {10, 10, 2}, {0, 10, 2}}};
constexpr std::array<Digit, 2> kDigits{{{15, 16, 1}, {0, 15, 2}}};
constexpr std::int64_t kCachedBins = 2 << 11;
constexpr std::int64_t kBins = 1 << 16;

// The sizes of the scratch arrays, in elements. `bins` and `candidates` are per thread.
struct Sizes {
  std::int64_t sample = 0;
  std::int64_t bins = 0;
  std::int64_t candidates = 0;
};

Sizes sizes_for(std::int64_t n, std::int64_t k, int parts) {
  Sizes sizes;
  sizes.bins = n > kCached ? kBins : kCachedBins;
  if (n > kSmall && k <= n / 8) {
    sizes.sample = std::clamp(n / kSampleStride, kMinSample, kMaxSample);
    // All candidates may lie in one part: tensors differ in scale.
    sizes.candidates =
        std::min(slice_of(n, parts, 0).count, 2 * k + std::max<std::int64_t>(kSmall, n / 1024));
  }
  return sizes;
}

const TopKLoops& loops_for([[maybe_unused]] Isa isa) {
#if defined(__x86_64__)
  if (isa == Isa::kAvx512) return avx512::top_k_loops();
  if (isa == Isa::kAvx2) return avx2::top_k_loops();
#endif
  return baseline::top_k_loops();
}

// Returns the i-th index of a sample that takes one of every `stride` elements. A fixed hash
// scatters the indices, so that they follow no period of the data.
std::size_t sample_place(std::uint64_t i, std::uint64_t stride) {
  const std::uint64_t x = (i + 1) * 0x9e3779b97f4a7c15U;
  const std::uint64_t random32 = (x ^ (x >> 29)) * 0xbf58476d1ce4e5b9U >> 32;
  return i * stride + (random32 * stride >> 32);
}

template <typename Container>
void grow(Container& container, std::int64_t size) {
  if (const auto wanted = static_cast<std::size_t>(size); container.size() < wanted) {
    container.resize(wanted);
  }
}

}  // namespace

Slice slice_of(std::int64_t n, int parts, int part) {
  const std::int64_t whole = n / parts;
  const std::int64_t rest = n % parts;
  return {whole * part + std::min<std::int64_t>(part, rest), whole + (part < rest ? 1 : 0)};
}

std::vector<std::int64_t> top_k_sample(std::int64_t n, std::int64_t k) {
  const std::int64_t size = sizes_for(n, k, 1).sample;
  std::vector<std::int64_t> places;
  for (std::int64_t i = 0; i < size; ++i) {
    places.push_back(static_cast<std::int64_t>(
        sample_place(static_cast<std::uint64_t>(i), static_cast<std::uint64_t>(n / size))));
  }
  return places;
}

template <typename Index>
void TopKScratch<Index>::reserve(std::int64_t n, std::int64_t k, int parts) {
  const Sizes sizes = sizes_for(n, k, parts);
  grow(parts_, parts);
  grow(sample_, sizes.sample);
  grow(bins_, parts * sizes.bins);
  grow(candidate_values_, parts * sizes.candidates);
  grow(candidate_indices_, parts * sizes.candidates);
}

template <typename Index>
std::int64_t TopKScratch<Index>::bytes(std::int64_t n, std::int64_t k, int parts) {
  const Sizes sizes = sizes_for(n, k, parts);
  const auto size = [](std::size_t bytes) { return static_cast<std::int64_t>(bytes); };
  return sizes.sample * size(sizeof(std::int32_t)) +
         parts * (size(sizeof(Part)) + sizes.bins * size(sizeof(std::int64_t)) +
                  sizes.candidates * size(sizeof(float) + sizeof(Index)));
}

/// One call of top_k().
template <typename Index>
class TopKSelection {
  using Part = typename TopKScratch<Index>::Part;

 public:
  TopKSelection(std::span<const float> values, std::int64_t k, TopKScratch<Index>& scratch,
                HostRun how)
      : values_(values),
        n_(std::ssize(values)),
        k_(k),
        count_(how.pool != nullptr ? how.pool->size() : 1),
        sizes_(sizes_for(n_, k, count_)),
        scratch_(scratch),
        parts_(scratch.parts_.data(), static_cast<std::size_t>(count_)),
        loops_(loops_for(how.isa)),
        pool_(how.pool) {}

  // `sums` are the values.
  TopKSelection& adding(const float* addends, float* sums) {
    addends_ = addends;
    sums_ = sums;
    return *this;
  }

  TopKCounts run(Index* indices, float* selected) {
    const std::optional<std::int32_t> bound = sampled_bound();
    const bool among_candidates = bound && collect_candidates(*bound);
    if (!among_candidates) take_input();
    if (!bound && addends_ != nullptr) {
      for_each_part([this](int i) {
        const Slice slice = slice_of(n_, count_, i);
        loops_.add(sums_ + slice.begin, addends_ + slice.begin, slice.count);
      });
    }
    find_threshold();
    emit(indices, selected);
    return {k_, among_candidates ? nans_ : n_ - numbers_};
  }

 private:
  // Calls body(part) for every part, at the same time if the work is worth it.
  template <typename Body>
  void for_each_part(Body body) {
    if (pool_ != nullptr && work_ >= kMinParallelElements) {
      pool_->run(body);
    } else {
      for (int part = 0; part < count_; ++part) body(part);
    }
  }

  void take_input() {
    for (int i = 0; i < count_; ++i) {
      const Slice slice = slice_of(n_, count_, i);
      parts_[static_cast<std::size_t>(i)] = {
          values_.data() + slice.begin, nullptr, slice.begin, slice.count, 0, 0, 0, 0, true};
    }
    work_ = n_;
  }

  // Returns a magnitude that almost certainly more than k elements reach, and not many more exceed.
  // Returns nothing if the sample has no such magnitude.
  std::optional<std::int32_t> sampled_bound() {
    if (sizes_.sample == 0) return std::nullopt;
    const std::span<std::int32_t> sample =
        std::span(scratch_.sample_).first(static_cast<std::size_t>(sizes_.sample));
    const auto stride = static_cast<std::uint64_t>(n_ / sizes_.sample);
    std::size_t found = 0;
    for (std::uint64_t i = 0; i < sample.size(); ++i) {
      const std::size_t place = sample_place(i, stride);
      const float value = values_[place] + (addends_ != nullptr ? addends_[place] : 0.0F);
      const std::int32_t bits = std::bit_cast<std::int32_t>(value) & 0x7fffffff;
      sample[found] = bits;
      found += bits <= kInfinityBits ? 1 : 0;
    }
    const double scale = static_cast<double>(n_) / static_cast<double>(sizes_.sample);
    const double expected = static_cast<double>(k_) / scale;
    // Four standard deviations above what is expected of the k largest.
    const auto rank = static_cast<std::size_t>(expected + 4 * std::sqrt(expected) + 8);
    if (rank > found) return std::nullopt;
    const auto nth = sample.begin() + static_cast<std::ptrdiff_t>(rank - 1);
    const auto end = sample.begin() + static_cast<std::ptrdiff_t>(found);
    std::nth_element(sample.begin(), nth, end, std::greater<>());
    return *nth;
  }

  // Fills the parts with the elements that reach the bound. Ties go to the lower index, so a part
  // needs only its first k of those that equal it. Returns false if there are too few or too many.
  bool collect_candidates(std::int32_t bound) {
    take_input();
    for_each_part([this, bound](int i) {
      Part& part = parts_[static_cast<std::size_t>(i)];
      float* const values = scratch_.candidate_values_.data() + i * sizes_.candidates;
      Index* const indices = scratch_.candidate_indices_.data() + i * sizes_.candidates;
      const std::int64_t offset = addends_ != nullptr ? part.first : 0;
      const Collected found =
          collect({part.values, part.count, nullptr, static_cast<Index>(part.first), bound, k_,
                   sizes_.candidates, indices, values, addends_ + offset, sums_ + offset});
      const bool complete = found.read == part.count;
      part = {values, indices, 0, found.taken, 0, 0, 0, found.nans, complete};
    });
    work_ = 0;
    nans_ = 0;
    bool complete = true;
    for (const Part& part : parts_) {
      work_ += part.count;
      nans_ += part.nans;
      complete = complete && part.complete;
    }
    return complete && work_ >= k_;
  }

  Collected collect(const CollectJob<Index>& job) const {
    if constexpr (sizeof(Index) == sizeof(std::int32_t)) {
      return loops_.collect32(job);
    } else {
      return loops_.collect64(job);
    }
  }

  // Finds the k-th largest magnitude with one histogram per digit. It lowers k to the number of
  // elements that are not NaN.
  void find_threshold() {
    remaining_ = k_;
    if (work_ > kCached) {
      for (const Digit& digit : kDigits) find_digit(digit);
    } else {
      for (const Digit& digit : kCachedDigits) find_digit(digit);
    }
  }

  [[nodiscard]] std::int64_t* bins_of(int part) const {
    return scratch_.bins_.data() + part * sizes_.bins;
  }

  void find_digit(const Digit& digit) {
    const std::int64_t values = std::int64_t{1} << digit.bits;
    for_each_part([this, digit, values](int i) {
      const Part& part = parts_[static_cast<std::size_t>(i)];
      std::int64_t* const bins = bins_of(i);
      std::fill_n(bins, values * digit.copies, 0);
      loops_.histogram({part.values, part.count, threshold_, prefix_shift_, digit.shift, digit.bits,
                        digit.copies, bins});
      for (std::int64_t bin = 0; digit.copies == 2 && bin < values; ++bin) {
        bins[bin] += bins[values + bin];
      }
    });
    if (prefix_shift_ == kMagnitudeBits) {
      for (int i = 0; i < count_; ++i) {
        numbers_ = std::accumulate(bins_of(i), bins_of(i) + values, numbers_);
      }
      k_ = std::min(k_, numbers_);
      remaining_ = k_;
    }
    descend(digit, values);
  }

  // Goes down from the largest value of the digit to the one that holds the remaining_-th element.
  void descend(const Digit& digit, std::int64_t values) {
    std::int64_t value = values - 1;
    for (; value > 0; --value) {
      std::int64_t here = 0;
      for (int i = 0; i < count_; ++i) here += bins_of(i)[value];
      if (here >= remaining_) break;
      remaining_ -= here;
      for (int i = 0; i < count_; ++i)
        parts_[static_cast<std::size_t>(i)].above += bins_of(i)[value];
    }
    for (int i = 0; i < count_; ++i) parts_[static_cast<std::size_t>(i)].ties = bins_of(i)[value];
    threshold_ = static_cast<std::int32_t>((std::int64_t{threshold_} << digit.bits) | value);
    prefix_shift_ = digit.shift;
  }

  // Each part writes its share, the first parts getting the ties that are still wanted.
  void emit(Index* indices, float* selected) {
    std::int64_t begin = 0;
    for (Part& part : parts_) {
      part.ties = std::min(part.ties, remaining_);
      remaining_ -= part.ties;
      part.begin = begin;
      begin += part.above + part.ties;
    }
    MERGEWISE_CHECK(begin == k_ && remaining_ == 0, "top_k: the parts' shares are not k");
    for_each_part([this, indices, selected](int i) {
      Part& part = parts_[static_cast<std::size_t>(i)];
      const std::int64_t room = part.above + part.ties;
      if (room == 0) return;
      const Collected found = collect(
          {part.values, part.count, part.indices, static_cast<Index>(part.first), threshold_,
           part.ties, room, indices + part.begin, selected + part.begin, nullptr, nullptr});
      part.complete = found.taken == room;
    });
    const bool complete =
        std::ranges::all_of(parts_, [](const Part& part) { return part.complete; });
    MERGEWISE_CHECK(complete, "top_k: the input changed during the call");
  }

  static constexpr int kMagnitudeBits = 31;

  std::span<const float> values_;
  std::int64_t n_;
  std::int64_t k_;
  int count_;
  Sizes sizes_;
  TopKScratch<Index>& scratch_;
  std::span<Part> parts_;
  const TopKLoops& loops_;
  ThreadPool* pool_;
  const float* addends_ = nullptr;
  float* sums_ = nullptr;

  std::int64_t work_ = 0;     // elements of the parts
  std::int64_t nans_ = 0;     // of the input, when there are candidates
  std::int64_t numbers_ = 0;  // elements of the parts that are not NaN
  // The digits of the k-th largest magnitude that are known so far, and how many elements with that
  // prefix are still needed.
  std::int32_t threshold_ = 0;
  int prefix_shift_ = kMagnitudeBits;
  std::int64_t remaining_ = 0;
};

namespace {

template <typename Index>
TopKSelection<Index> checked_selection(std::span<const float> values, std::int64_t k,
                                       std::span<Index> indices, std::span<float> selected,
                                       TopKScratch<Index>& scratch, HostRun how) {
  const std::int64_t n = std::ssize(values);
  if (k < 0) throw InputError(fmt::format("top_k cannot select {} elements: k must be >= 0.", k));
  if (sizeof(Index) < sizeof(std::int64_t) && !fits_int32_index(n)) {
    throw InputError(
        fmt::format("top_k: 32 bits do not hold the indices of {} elements; use 64.", n));
  }
  const std::int64_t wanted = std::min(k, n);
  if (std::ssize(indices) < wanted || std::ssize(selected) < wanted) {
    throw InputError(fmt::format(
        "top_k selects up to {} elements, but its outputs hold {} indices and {} values.", wanted,
        indices.size(), selected.size()));
  }
  scratch.reserve(n, wanted, how.pool != nullptr ? how.pool->size() : 1);
  return {values, wanted, scratch, how};
}

}  // namespace

template <typename Index>
TopKCounts top_k(std::span<const float> values, std::int64_t k, std::span<Index> indices,
                 std::span<float> selected, TopKScratch<Index>& scratch, HostRun how) {
  return checked_selection(values, k, indices, selected, scratch, how)
      .run(indices.data(), selected.data());
}

template <typename Index>
TopKCounts top_k_of_sums(std::span<float> sums, const float* addends, std::int64_t k,
                         std::span<Index> indices, std::span<float> selected,
                         TopKScratch<Index>& scratch, HostRun how) {
  return checked_selection(sums, k, indices, selected, scratch, how)
      .adding(addends, sums.data())
      .run(indices.data(), selected.data());
}

template class TopKScratch<std::int32_t>;
template class TopKScratch<std::int64_t>;
template TopKCounts top_k(std::span<const float>, std::int64_t, std::span<std::int32_t>,
                          std::span<float>, TopKScratch<std::int32_t>&, HostRun);
template TopKCounts top_k(std::span<const float>, std::int64_t, std::span<std::int64_t>,
                          std::span<float>, TopKScratch<std::int64_t>&, HostRun);
template TopKCounts top_k_of_sums(std::span<float>, const float*, std::int64_t,
                                  std::span<std::int32_t>, std::span<float>,
                                  TopKScratch<std::int32_t>&, HostRun);
template TopKCounts top_k_of_sums(std::span<float>, const float*, std::int64_t,
                                  std::span<std::int64_t>, std::span<float>,
                                  TopKScratch<std::int64_t>&, HostRun);

}  // namespace mergewise
