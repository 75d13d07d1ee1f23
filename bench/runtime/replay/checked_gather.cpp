// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/checked_gather.hpp"

#include "bench/core/alignment.hpp"

#include <algorithm>
#include <bit>
#include <cstring>

namespace mergewise {
namespace {

// The pieces of all ranks take about this much of the device's memory.
constexpr std::size_t kGatheredBytes = std::size_t{8} << 20U;

// Covers all words but the last, which holds the checksum.
std::uint64_t piece_checksum(std::span<const std::uint64_t> words, std::uint64_t piece,
                             std::size_t rank) {
  std::uint64_t sum = (piece << 20U) + rank;
  for (const std::uint64_t word : words.first(words.size() - 1))
    sum = (std::rotl(sum, 29) ^ word) * 0x9E3779B97F4A7C15ULL + 1;
  return sum;
}

}  // namespace

std::optional<int> CheckedGather::gather(std::span<const std::byte> mine,
                                         std::vector<std::byte>& all) {
  const auto ranks = static_cast<std::size_t>(communicator_.size());
  all.resize(ranks * mine.size());
  std::optional<int> damaged;
  std::vector<std::uint64_t> words;
  for (std::size_t at = 0; at < mine.size(); at += kGatheredBytes / ranks) {
    const std::size_t bytes = std::min(kGatheredBytes / ranks, mine.size() - at);
    const std::size_t sent = padded_to(bytes + sizeof(std::uint64_t), kCollectiveAlignment);
    const std::size_t count = sent / sizeof(std::uint64_t);
    const auto room = static_cast<Bytes>((ranks + 1) * sent);
    if (!buffer_ || buffer_->size() < room) buffer_ = device_.allocate(room);
    words.assign(count, 0);
    std::memcpy(words.data(), mine.data() + at, bytes);
    words.back() = piece_checksum(words, ++pieces_, static_cast<std::size_t>(communicator_.rank()));
    words.resize(ranks * count);
    auto* const host = reinterpret_cast<std::byte*>(words.data());
    device_.upload(host, buffer_->data(), static_cast<Bytes>(sent));
    communicator_.all_gather(buffer_->data(), sent, buffer_->data() + sent, stream_);
    stream_.synchronize();
    device_.download(buffer_->data() + sent, host, static_cast<Bytes>(ranks * sent));
    for (std::size_t rank = 0; rank < ranks; ++rank) {
      const auto theirs = std::span(words).subspan(rank * count, count);
      if (!damaged && theirs.back() != piece_checksum(theirs, pieces_, rank))
        damaged = static_cast<int>(rank);
      std::memcpy(all.data() + rank * mine.size() + at, theirs.data(), bytes);
    }
  }
  return damaged;
}

}  // namespace mergewise
