// SPDX-License-Identifier: Apache-2.0
// Runs compression algorithms on a GPU with CudaPrimitives, as the backend of AlgorithmCompressor.
// It also keeps the buckets' layouts in device memory.
#pragma once

#include "kernels/compress/arguments.hpp"
#include "kernels/compress/compact_top_k.hpp"
#include "kernels/compress/cuda_workspace.hpp"
#include "kernels/cuda/memory.cuh"
#include "kernels/primitives/bucket_layout.hpp"
#include "kernels/primitives/cuda/cuda_primitives.cuh"

#include <cstring>
#include <map>
#include <memory>
#include <mutex>
#include <type_traits>
#include <vector>

namespace mergewise {

/// Caches device copies of the layouts' arrays. A copy is made on first use, and is kept as long as
/// the layout or a copy of the layout lives. This class is thread-safe.
class DeviceLayouts {
 public:
  /// These pointers refer to device memory.
  struct Arrays {
    const std::uint64_t* begins;
    const std::uint64_t* vector_begins;
    const Chunk* chunks;
    const std::uint32_t* ids;
  };

  Arrays of(const BucketLayout& layout, cudaStream_t stream) {
    const std::lock_guard lock(mutex_);
    const auto found = entries_.find(layout.arrays().get());
    if (found != entries_.end()) return found->second.arrays;
    // A layout that only this cache still owns is never requested again.
    std::erase_if(entries_, [](const auto& entry) { return entry.second.layout.use_count() == 1; });
    return entries_.emplace(layout.arrays().get(), Entry(layout, stream)).first->second.arrays;
  }

 private:
  struct Entry {
    std::shared_ptr<const BucketArrays> layout;
    DeviceMemory memory;
    Arrays arrays{};

    Entry(const BucketLayout& bucket, cudaStream_t stream) : layout(bucket.arrays()) {
      const BucketArrays& from = *layout;
      const std::size_t sizes[] = {bytes_of(from.begins), bytes_of(from.vector_begins),
                                   bytes_of(from.chunks), bytes_of(from.ids)};
      const void* const parts[] = {from.begins.data(), from.vector_begins.data(),
                                   from.chunks.data(), from.ids.data()};
      std::byte* to = memory.at_least(sizes[0] + sizes[1] + sizes[2] + sizes[3]);
      std::byte* places[4];
      for (std::size_t i = 0; i < 4; ++i) {
        places[i] = to;
        if (sizes[i] > 0) {
          check_cuda(cudaMemcpyAsync(to, parts[i], sizes[i], cudaMemcpyHostToDevice, stream),
                     "copying a bucket's layout to the device");
        }
        to += sizes[i];
      }
      arrays = {reinterpret_cast<const std::uint64_t*>(places[0]),
                reinterpret_cast<const std::uint64_t*>(places[1]),
                reinterpret_cast<const Chunk*>(places[2]),
                reinterpret_cast<const std::uint32_t*>(places[3])};
    }

    template <typename T>
    static std::size_t bytes_of(const std::vector<T>& values) {
      return sizeof(T) * values.size();
    }
  };

  std::mutex mutex_;
  std::map<const BucketArrays*, Entry> entries_;
};

/// The byte offsets of a layout's arrays in packed_layout(). `begins` is at offset 0.
struct PackedOffsets {
  std::size_t vector_begins;
  std::size_t chunks;
  std::size_t ids;
  std::size_t end;

  explicit PackedOffsets(const BucketArrays& arrays)
      : vector_begins(sizeof(std::uint64_t) * arrays.begins.size()),
        chunks(vector_begins + sizeof(std::uint64_t) * arrays.vector_begins.size()),
        ids(chunks + sizeof(Chunk) * arrays.chunks.size()),
        end(ids + sizeof(std::uint64_t) * ((arrays.ids.size() + 1) / 2)) {}

  [[nodiscard]] DeviceLayouts::Arrays in(const std::byte* packed) const {
    return {reinterpret_cast<const std::uint64_t*>(packed),
            reinterpret_cast<const std::uint64_t*>(packed + vector_begins),
            reinterpret_cast<const Chunk*>(packed + chunks),
            reinterpret_cast<const std::uint32_t*>(packed + ids)};
  }
};

namespace cuda {

[[maybe_unused]] __global__ static void set_facts_kernel(CompressStats* stats,
                                                         CompressStats value) {
  follow_previous_kernel();
  if (grid_thread() == 0) *stats = value;
}

}  // namespace cuda

class CudaBackend {
 public:
  explicit CudaBackend(cudaStream_t stream)
      : stream_(stream), layouts_(std::make_unique<DeviceLayouts>()) {}
  /// Each call uses the stream and the memory that `workspace` has at that time.
  explicit CudaBackend(const CudaWorkspace& workspace) : workspace_(&workspace) {}

  template <typename Algorithm>
  void compress(Algorithm, CompressArguments arguments, const BucketLayout& layout,
                const CompressStats& stats) {
    const bool only_selects =
        (std::is_same_v<Algorithm, TopK> || std::is_same_v<Algorithm, CompactTopK>) &&
        arguments.settings.selected > 0;
    if (!only_selects) {
      launch(Kernel{"set_facts", &cuda::set_facts_kernel}, {1, kWarp}, stream(), arguments.stats,
             stats);
    }
    move_layout(arguments, layout);
    const std::span<std::byte> provided =
        workspace_ != nullptr ? workspace_->scratch : std::span<std::byte>();
    DeviceMemory borrowed(provided.data(), provided.size());
    CudaPrimitives on(stream(), workspace_ != nullptr ? &borrowed : &scratch_);
    on.set_chores({.starts_stats = only_selects,
                   .message_bytes = stats.bytes,
                   .overflow_flag = workspace_ != nullptr ? workspace_->sent_flag : nullptr});
    Algorithm::compress(on, arguments);
  }

  template <typename Algorithm>
  void decompress(Algorithm, DecompressArguments arguments, const BucketLayout& layout) const {
    move_layout(arguments, layout);
    CudaPrimitives on(stream(), nullptr);
    if (workspace_ != nullptr) on.set_overflow_flags(workspace_->received_flags);
    Algorithm::decompress(on, arguments);
  }

 private:
  [[nodiscard]] cudaStream_t stream() const {
    return workspace_ != nullptr ? static_cast<cudaStream_t>(workspace_->stream) : stream_;
  }

  template <typename Arguments>
  void move_layout(Arguments& arguments, const BucketLayout& layout) const {
    const DeviceLayouts::Arrays arrays =
        workspace_ != nullptr ? PackedOffsets(*layout.arrays()).in(workspace_->layout)
                              : layouts_->of(layout, stream_);
    arguments.settings.vector_begins = arrays.vector_begins;
    if (arguments.bucket.piece != 0) return;  // A view of equal pieces has no arrays.
    arguments.bucket.begins = arrays.begins;
    arguments.bucket.ids = arrays.ids;
    arguments.bucket.chunks = arrays.chunks;
  }

  const CudaWorkspace* workspace_ = nullptr;
  cudaStream_t stream_ = nullptr;
  DeviceMemory scratch_;
  std::unique_ptr<DeviceLayouts> layouts_;
};

}  // namespace mergewise
