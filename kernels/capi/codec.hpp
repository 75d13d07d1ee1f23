// SPDX-License-Identifier: Apache-2.0
// Encodes the tensors of a bucket as one message for the C interface, and decodes the ranks'
// messages. A part is the whole bucket or one tensor. The message has the compressor's output for
// each part, padded to 8 bytes, and then a trailer. The whole is padded to 16 bytes.
#pragma once

#include "kernels/capi/device_backend.hpp"
#include "kernels/capi/mergewise.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

namespace mergewise::capi {

class Codec {
 public:
  /// `buckets` are the layouts of the parts, in the order of their elements. There is at least one.
  Codec(const CompressorSpec& spec, std::uint32_t ranks, const std::vector<BucketLayout>& buckets);

  [[nodiscard]] MwFormat format(std::uint32_t iteration) const;
  [[nodiscard]] const std::byte* layout() const { return layout_.data(); }

  void compress(const MwCall& call);
  void decompress(const MwCall& call);

 private:
  struct Part {
    BucketLayout bucket;
    std::uint64_t first_element;
    std::uint64_t layout_at;
  };

  [[nodiscard]] std::uint64_t part_bytes(const Part& part, std::uint32_t iteration) const;
  [[nodiscard]] std::uint64_t varying_parts() const;
  [[nodiscard]] std::uint64_t trailer_at(std::uint32_t iteration) const;
  [[nodiscard]] std::uint64_t message_bytes(std::uint32_t iteration) const;
  [[nodiscard]] static Workspace workspace_of(const MwCall& call, const Part& part);

  std::unique_ptr<DeviceBackend> backend_;
  std::uint32_t ranks_;
  std::vector<Part> parts_;
  std::uint64_t elements_ = 0;
  bool kernels_handle_flags_ = false;
  std::vector<std::byte> layout_;
  // The scratch memory begins with the layout. The other areas follow at these byte offsets.
  std::uint64_t stats_at_ = 0;
  std::uint64_t sizes_at_ = 0;
  std::uint64_t scratch_bytes_ = 0;
  // The shared scratch memory begins with the compressor's area, and the backend's follows.
  std::uint64_t backend_at_ = 0;
  std::uint64_t shared_scratch_bytes_ = 0;
};

}  // namespace mergewise::capi
