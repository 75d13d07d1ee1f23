// SPDX-License-Identifier: Apache-2.0
// The numbers are what tests/ptx/count.py counts on the compiled kernels, and
// tests/pretended/test_kernel_costs.py fails when the kernels no longer agree with them.
#include "bench/simulation/kernel_costs.hpp"

#include "bench/core/error.hpp"
#include "bench/cost/wire.hpp"

#include <map>

namespace mergewise {
namespace {

// Bytes are those read and written together.
struct Work {
  double launches = 0;
  double per_element = 0;
  double per_selected = 0;  // element, of a sparse compressor

  void add(const Work& other, double times = 1) {
    launches += times * other.launches;
    per_element += times * other.per_element;
    per_selected += times * other.per_selected;
  }
};

struct Kernels {
  Work compress;
  Work residual;  // on top of it, where error feedback is optional and chosen
  Work decompress;
  Work each_message;  // on top of it, for each message that is received
};

const Kernels& kernels_of(const std::string& id) {
  static const std::map<std::string, Kernels> kCounted{
      {"fp16", {{2, 6}, {0, 8}, {1, 6}, {}}},
      {"bf16", {{2, 6}, {0, 8}, {1, 6}, {}}},
      {"topk", {{11, 17, 24}, {3, 16, 4}, {1, 4}, {1, 0, 16}}},
      {"dgc", {{17, 49, 60}, {}, {1, 21}, {1, 0, 24}}},
      {"randk", {{2, 0, 8}, {1, 12, 4}, {1, 4}, {1, 0, 8}}},
      {"qsgd", {{4, 9.5}, {0, 12}, {1, 4}, {0, 1.5}}},
      {"signsgd", {{2, 6.625}, {}, {1, 6}, {0, 0.125}}},
      {"ef_signsgd", {{5, 22.75}, {}, {1, 6}, {0, 0.625}}},
      {"onebit", {{5, 23.25}, {}, {1, 6}, {0, 1.125}}},
      {"signum", {{2, 14.625}, {}, {1, 6}, {0, 0.125}}},
      {"terngrad", {{7, 16.5}, {0, 16}, {1, 6}, {0, 0.75}}}};
  const auto found = kCounted.find(id);
  MERGEWISE_CHECK(found != kCounted.end(), "the kernels of each compressor were counted");
  return found->second;
}

// Compact entries are packed behind plain top-k. One launch decompresses the messages of all ranks,
// and each of its threads reads two counts of a message.
constexpr Kernels kCompactEntries{{1, 0, 12}, {0, 0, 4}, {1, 4}, {0, 0.03125, 12}};

Kernels with_compact_entries(Kernels plain) {
  plain.compress.add(kCompactEntries.compress);
  plain.residual.add(kCompactEntries.residual);
  return {plain.compress, plain.residual, kCompactEntries.decompress, kCompactEntries.each_message};
}

constexpr Work kClipping{2, 12};
constexpr Work kSentIndex{0, 0, 4};
// With one scale for the whole bucket, no element has to look its tensor up.
constexpr Work kTensorLookup{0, 2};
// A vote among an even number of ranks can tie, and the coin for that looks the tensor up again.
constexpr Work kTieBreak{0, 1.5};
// QSGD's buckets above this many elements are summed in two steps.
constexpr std::int64_t kSummedAtOnce = 4096;
// 16-bit gradients are widened to fp32 before compression, and the mean is narrowed again.
constexpr Work kConversion{1, 6};

}  // namespace

CompressorCost modelled_cost(const CompressorSpec& compressor, DType grad_dtype, int ranks,
                             const KernelDevice& device) {
  const Kernels& counted = kernels_of(compressor.id);
  const Kernels kernels = compressor.compact_entries ? with_compact_entries(counted) : counted;
  const Bytes element = size_of(grad_dtype);
  const bool gathered = WireFormat(compressor, element).collective() == Collective::kAllGather;
  const double messages = gathered ? ranks : 1;
  Work compress = kernels.compress;
  Work decompress = kernels.decompress;
  decompress.add(kernels.each_message, messages);
  if (compressor.memory == "residual") compress.add(kernels.residual);
  if (compressor.clip > 0) compress.add(kClipping);
  if (compressor.bucket == 0 || compressor.bucket > kSummedAtOnce) ++compress.launches;
  const bool votes = compressor.id == "signsgd" || compressor.id == "signum";
  if (votes && ranks % 2 == 0) decompress.add(kTieBreak);
  if (compressor.sends_indices) {
    compress.add(kSentIndex);
    decompress.add(kSentIndex, 2 * messages);  // The mean is then added to, so it is read too.
  }
  for (Work* work : {&compress, &decompress}) {
    if (compressor.group_scale) work->add(kTensorLookup, -1);
    if (grad_dtype != DType::kFloat32) work->add(kConversion);
  }
  const auto line = [&](const Work& work) {
    const double moved = work.per_element + work.per_selected * compressor.density;
    return LinearCost{work.launches * kLaunchNs,
                      moved / static_cast<double>(element) * 1e9 / device.bytes_per_s};
  };
  return {line(compress), line(decompress)};
}

}  // namespace mergewise
