// SPDX-License-Identifier: Apache-2.0
// The numbers are what tests/emulation/ptx/count.py counts on the compiled kernels, and
// tests/emulation/cli/test_kernel_costs.py fails when the kernels no longer agree with them.
// A bucket takes kLaunchNs for each launch, plus its bytes read and written at the GPU's memory
// bandwidth. That ignores arithmetic, which can limit quantizers, and counts bytes that a cache
// would serve. It also gives a small bucket the bandwidth of the whole GPU.
#include "bench/cost/kernel_costs.hpp"

#include "bench/core/error.hpp"
#include "bench/cost/wire.hpp"

#include <map>

namespace mergewise {
namespace {

// The launches and the memory traffic of some kernels. The traffic is bytes read plus bytes
// written.
struct Work {
  double launches = 0;
  double per_element = 0;
  double per_selected = 0;  // per element that a sparse compressor selects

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
      {"topk", {{8, 5, 52}, {0, 8, 4}, {1, 4}, {0, 0.033, 8.3}}},
      {"dgc", {{11, 22.2, 88}, {}, {1, 4}, {0, 0.06, 8.3}}},
      {"randk", {{2, 0, 8}, {1, 12, 4}, {1, 4}, {1, 0, 8}}},
      {"qsgd", {{2, 5}, {0, 8}, {1, 4}, {0, 1.25}}},
      {"signsgd", {{2, 4.25}, {}, {1, 4}, {0, 0.25}}},
      {"ef_signsgd", {{4, 20.375}, {}, {1, 4}, {0, 0.375}}},
      {"onebit", {{4, 20.5}, {}, {1, 4}, {0, 0.5}}},
      {"signum", {{2, 12.25}, {}, {1, 4}, {0, 0.25}}},
      {"terngrad", {{4, 8.625}, {0, 12}, {1, 4}, {0, 0.375}}}};
  const auto found = kCounted.find(id);
  MERGEWISE_CHECK(found != kCounted.end(), "the kernels of each compressor were counted");
  return found->second;
}

// Compact entries are packed after plain top-k has run. One launch decompresses the messages of all
// ranks, and each of its threads reads two counts of a message.
constexpr Kernels kCompactEntries{{1, 0, 12}, {0, 0, 4}, {1, 4}, {0, 0.03125, 12}};

Kernels with_compact_entries(Kernels plain) {
  plain.compress.add(kCompactEntries.compress);
  plain.residual.add(kCompactEntries.residual);
  return {plain.compress, plain.residual, kCompactEntries.decompress, kCompactEntries.each_message};
}

constexpr Work kClipping{2, 4.5};
constexpr Work kSentIndex{0, 0, 4};
// A majority vote of an even number of ranks can tie, and the random tie-break reads the tensor's
// id.
constexpr Work kTieBreak{0, 0.125};
// QSGD needs a separate pass if it computes each norm over more elements than this.
constexpr std::int64_t kInOnePass = 1024;
// That pass needs two launches for a norm over more elements than this.
constexpr std::int64_t kSummedAtOnce = 4096;
// Top-k needs only one thread block and one launch for up to this many elements.
constexpr Bytes kSelectedByOneBlock = 32768;
// 16-bit gradients are widened to fp32 before compression, and the mean is narrowed again.
constexpr Work kConversion{1, 6};

Work separate_norm_pass(const CompressorSpec& qsgd) {
  const auto exceeds = [&](std::int64_t limit) { return qsgd.bucket == 0 || qsgd.bucket > limit; };
  if (!exceeds(kInOnePass)) return {};
  return {exceeds(kSummedAtOnce) ? 2.0 : 1.0, qsgd.memory == "residual" ? 8.125 : 4.125};
}

// Returns the cost of a compressor that needs `saved` fewer launches for small buckets.
// A profile labels any list of points `model: measured`, although nothing was timed here.
MeasuredCost with_small_buckets(const LinearCost& large, double saved, Bytes element) {
  const LinearCost small{large.a_ns - saved * kLaunchNs, large.b_ns_per_byte};
  const Bytes last = kSelectedByOneBlock * element;
  return {{{element, small.at(element)},
           {last, small.at(last)},
           {last + element, large.at(last + element)},
           {1024 * last, large.at(1024 * last)}}};
}

LinearCost line_of(const Work& work, double density, Bytes element, const KernelDevice& device) {
  const double moved = work.per_element + work.per_selected * density;
  return {work.launches * kLaunchNs,
          moved / static_cast<double>(element) * 1e9 / device.bytes_per_s};
}

// Each stage of int8 and int4 is one launch, which reads its input and writes its output once.
// They need no conversion for 16-bit gradients.
CompressorCost block_kernels_cost(int bits, Bytes element, int ranks, const KernelDevice& device) {
  const double message = bits / 8.0 + 2.0 / 128;  // per element, with a bf16 step for each block
  constexpr double kTable = 24.0 / 512;  // Each warp looks up the tensor of its 512 elements.
  const LinearCost coding =
      line_of({1, static_cast<double>(element) + message + kTable}, 0, element, device);
  return {coding, coding, line_of({1, message + (message + kTable) / ranks}, 0, element, device)};
}

}  // namespace

CompressorCost modeled_cost(const CompressorSpec& compressor, DType grad_dtype, int ranks,
                            const KernelDevice& device) {
  const Bytes element = size_of(grad_dtype);
  if (compressor.bits != 0) return block_kernels_cost(compressor.bits, element, ranks, device);
  const Kernels& counted = kernels_of(compressor.id);
  const Kernels kernels = compressor.compact_entries ? with_compact_entries(counted) : counted;
  const bool gathered = WireFormat(compressor, element).collective() == Collective::kAllGather;
  const double messages = gathered ? ranks : 1;
  Work compress = kernels.compress;
  Work decompress = kernels.decompress;
  decompress.add(kernels.each_message, messages);
  if (compressor.memory == "residual") compress.add(kernels.residual);
  if (compressor.clip > 0) compress.add(kClipping);
  if (compressor.id == "qsgd") compress.add(separate_norm_pass(compressor));
  const bool votes = compressor.id == "signsgd" || compressor.id == "signum";
  if (votes && ranks % 2 == 0) decompress.add(kTieBreak);
  if (compressor.sends_indices) {
    compress.add(kSentIndex);
    decompress.add(kSentIndex, 2 * messages);  // The mean is then added to, so it is read too.
  }
  for (Work* work : {&compress, &decompress}) {
    if (grad_dtype != DType::kFloat32) work->add(kConversion);
  }
  const auto line = [&](const Work& work) {
    return line_of(work, compressor.density, element, device);
  };
  const double saved = compressor.id == "topk" ? 6 : compressor.id == "dgc" ? 5 : 0;
  if (saved == 0) return {line(compress), line(decompress)};
  return {with_small_buckets(line(compress), saved, element), line(decompress)};
}

}  // namespace mergewise
