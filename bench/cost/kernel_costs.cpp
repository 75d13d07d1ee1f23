// SPDX-License-Identifier: Apache-2.0
// A bucket takes kLaunchNs for each launch, plus its bytes read and written at the GPU's memory
// bandwidth, plus the time in which the kernels wait or compute.
//
// The launches and bytes are what tests/emulation/ptx/count.py counts on the compiled kernels, and
// tests/emulation/cli/test_kernel_costs.py fails when the kernels no longer agree with them. The
// other times are fitted to one H200 (tests/unit/cost/kernel_costs_test.cpp), and serve all GPUs.
// For top-k and its decoder, that H200 ran prototypes. DGC's times for large buckets are estimates.
#include "bench/cost/kernel_costs.hpp"

#include "bench/core/error.hpp"
#include "bench/cost/wire.hpp"

#include <algorithm>
#include <map>
#include <set>

namespace mergewise {
namespace {

// An amount for each element of a bucket, and one for each that a sparse compressor selects.
struct PerElement {
  double of_all = 0;
  double of_selected = 0;

  [[nodiscard]] double at(double density) const { return of_all + of_selected * density; }
  void add(const PerElement& other, double times) {
    of_all += times * other.of_all;
    of_selected += times * other.of_selected;
  }
};

struct Work {
  double launches = 0;
  PerElement bytes{};     // read plus written
  double wait_us = 0;     // for loads that depend on each other, in a bucket of any size
  PerElement extra_ps{};  // for arithmetic, and for accesses that waste bandwidth
  // A latency that grows with the bucket up to `ramp_elements`, from where more blocks share the
  // work.
  PerElement ramp_ps{};
  Bytes ramp_elements = 0;
  Bytes free_elements = 0;  // whose time that latency includes

  void add(const Work& other, double times = 1) {
    launches += times * other.launches;
    bytes.add(other.bytes, times);
    wait_us += times * other.wait_us;
    extra_ps.add(other.extra_ps, times);
    ramp_ps.add(other.ramp_ps, times);
    ramp_elements = std::max(ramp_elements, other.ramp_elements);
    free_elements = std::max(free_elements, other.free_elements);
  }
};

struct Kernels {
  Work compress;
  Work residual{};  // on top of it, where error feedback is optional and chosen
  Work decompress;
  Work each_message{};  // on top of it, for each message that is received
};

constexpr Bytes kMebi = 1 << 20;

const Kernels& kernels_of(const std::string& id) {
  constexpr Kernels kHalves{
      .compress = {.launches = 2, .bytes = {6}, .wait_us = 0.7, .extra_ps = {0.04}},
      .residual = {.bytes = {8}},
      .decompress = {.launches = 1, .bytes = {6}, .wait_us = 1, .extra_ps = {0.15}}};
  constexpr Work kSparseMean{.launches = 1, .bytes = {4}, .wait_us = 2.2, .extra_ps = {0.22}};
  constexpr Work kEntries{
      .bytes = {0.017, 8.5}, .extra_ps = {0.017, 6}, .ramp_ps = {6, 4400}, .ramp_elements = 8192};
  constexpr Work kVote{.launches = 1, .bytes = {4}, .wait_us = 1.5, .extra_ps = {0.18}};
  constexpr Work kVoter{.bytes = {0.25}, .wait_us = 0.47, .extra_ps = {0.035}};
  constexpr Work kDecode{.launches = 1, .bytes = {4}, .wait_us = 1};
  static const std::map<std::string, Kernels> kCounted{
      {"fp16", kHalves},
      {"bf16", kHalves},
      {"topk",
       {.compress = {.launches = 4, .bytes = {4.5, 66}, .wait_us = 19, .extra_ps = {0.25, 60}},
        .residual = {.bytes = {8, 4}},
        .decompress = kSparseMean,
        .each_message = kEntries}},
      {"dgc",
       {.compress = {.launches = 10, .bytes = {22.3, 104}, .wait_us = 36, .extra_ps = {1.2, 60}},
        .decompress = kSparseMean,
        .each_message = kEntries}},
      {"randk",
       {.compress = {.launches = 2,
                     .bytes = {0, 8},
                     .wait_us = 4,
                     .extra_ps = {0, 1100},
                     .ramp_ps = {103},
                     .ramp_elements = kMebi},
        .residual = {.launches = 1, .bytes = {12, 4}},
        .decompress = {.launches = 1,
                       .bytes = {4},
                       .extra_ps = {0, 350},
                       .ramp_ps = {50},
                       .ramp_elements = kMebi},
        .each_message = {.launches = 1, .bytes = {0, 8}}}},
      {"qsgd",
       {.compress = {.launches = 2, .bytes = {5}, .wait_us = 3.5, .extra_ps = {0.95}},
        .residual = {.bytes = {8}},
        .decompress = kDecode,
        .each_message = {.bytes = {1.25}, .wait_us = 0.7, .extra_ps = {0.05}}}},
      {"signsgd",
       {.compress = {.launches = 2, .bytes = {4.25}, .wait_us = 1.9, .extra_ps = {0.21}},
        .decompress = kVote,
        .each_message = kVoter}},
      {"ef_signsgd",
       {.compress = {.launches = 4, .bytes = {20.375}, .wait_us = 8.9, .extra_ps = {0.77}},
        .decompress = kDecode,
        .each_message = {.bytes = {0.375}, .wait_us = 1.07, .extra_ps = {0.17}}}},
      {"onebit",
       {.compress = {.launches = 4, .bytes = {20.5}, .wait_us = 15.6, .extra_ps = {0.78}},
        .decompress =
            {.launches = 1, .bytes = {4}, .wait_us = 1, .ramp_ps = {4}, .ramp_elements = kMebi},
        .each_message = {.bytes = {0.5}, .wait_us = 0.4, .extra_ps = {0.03}}}},
      {"signum",
       {.compress = {.launches = 2, .bytes = {12.25}, .wait_us = 1.5, .extra_ps = {0.41}},
        .decompress = kVote,
        .each_message = kVoter}},
      {"terngrad",
       {.compress = {.launches = 4, .bytes = {8.625}, .wait_us = 6.7, .extra_ps = {1.23}},
        .residual = {.bytes = {12}},
        .decompress = kDecode,
        .each_message = {.bytes = {0.375}, .wait_us = 1.03, .extra_ps = {0.19}}}}};
  const auto found = kCounted.find(id);
  MERGEWISE_CHECK(found != kCounted.end(), "the kernels of each compressor were counted");
  return found->second;
}

// Compact entries are packed after plain top-k has run. One launch decompresses the messages of all
// ranks. Each of its blocks takes 65536 elements, and each thread reads two counts of a message.
constexpr Kernels kCompactEntries{
    .compress = {.launches = 1, .bytes = {0, 12}, .wait_us = 2},
    .residual = {.bytes = {0, 4}},
    .decompress = {.launches = 1,
                   .bytes = {4},
                   .wait_us = 1,
                   .extra_ps = {1.4},
                   .ramp_ps = {160},
                   .ramp_elements = 65536,
                   .free_elements = 4 * kMebi},
    .each_message = {
        .bytes = {0.03125, 12}, .wait_us = 0.5, .extra_ps = {0, 35}, .ramp_ps = {0, 2000}}};

Kernels with_compact_entries(Kernels plain) {
  plain.compress.add(kCompactEntries.compress);
  plain.residual.add(kCompactEntries.residual);
  return {plain.compress, plain.residual, kCompactEntries.decompress, kCompactEntries.each_message};
}

constexpr Work kClipping{.launches = 2, .bytes = {4.5}};
constexpr Work kSentIndex{.bytes = {0, 4}};
// A majority vote of an even number of ranks can tie, and the random tie-break reads the tensor's
// id.
constexpr Work kTieBreak{.bytes = {0.125}};
// QSGD needs a separate pass if it computes each norm over more elements than this.
constexpr std::int64_t kInOnePass = 1024;
// That pass needs two launches for a norm over more elements than this.
constexpr std::int64_t kSummedAtOnce = 4096;
// Top-k needs only one thread block and one launch for up to this many elements.
constexpr Bytes kSelectedByOneBlock = 16384;
// Above this density, a selection from more elements refines its search with three launches.
constexpr double kHighDensity = 1.0 / 16;
// 16-bit gradients are widened to fp32 before compression, and the mean is narrowed again.
constexpr Work kConversion{.launches = 1, .bytes = {6}};

Work separate_norm_pass(const CompressorSpec& qsgd) {
  const auto exceeds = [&](std::int64_t limit) { return qsgd.bucket == 0 || qsgd.bucket > limit; };
  if (!exceeds(kInOnePass)) return {};
  return {.launches = exceeds(kSummedAtOnce) ? 2.0 : 1.0,
          .bytes = {qsgd.memory == "residual" ? 8.125 : 4.125}};
}

// The work of a compressor's stages. Only int8 and int4 reduce.
struct Stages {
  Work compress;
  Work compress_small;  // up to kSelectedByOneBlock elements
  Work decompress;
  Work reduce{};
};

// Each stage of int8 and int4 is one launch, which reads its input and writes its output once.
// They need no conversion for 16-bit gradients.
Stages block_stages(int bits, Bytes element, int ranks) {
  const double message = bits / 8.0 + 2.0 / 128;  // per element, with a bf16 step for each block
  constexpr double kTable = 24.0 / 512;  // Each warp looks up the tensor of its 512 elements.
  const double coded = static_cast<double>(element) + message + kTable;
  const Work encode{
      .launches = 1, .bytes = {coded}, .wait_us = 2, .extra_ps = {bits == 8 ? 1.25 : 0.82}};
  return {.compress = encode,
          .compress_small = encode,
          .decompress = {.launches = 1, .bytes = {coded}, .wait_us = 1.2, .extra_ps = {0.2}},
          .reduce = {.launches = 1,
                     .bytes = {message + (message + kTable) / ranks},
                     .wait_us = 3.3,
                     .extra_ps = {0.4}}};
}

Stages stages_of(const CompressorSpec& compressor, DType grad_dtype, int ranks) {
  const Bytes element = size_of(grad_dtype);
  if (compressor.bits != 0) return block_stages(compressor.bits, element, ranks);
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
  // DGC's decoder reads the size of a rank's message for each entry.
  if (compressor.id == "dgc") decompress.add({.bytes = {0.008, 8.5}}, messages);
  Work small = compress;
  if (compressor.id == "topk" || compressor.id == "dgc") {
    const double refinements = compressor.id == "dgc" ? 1 : 0;  // DGC always has one.
    small.add({.launches = 3 + refinements, .wait_us = 9.5}, -1);
    if (compressor.density > kHighDensity) compress.add({.launches = 3 - refinements});
  }
  return {.compress = compress, .compress_small = small, .decompress = decompress};
}

// Returns a line where that suffices. A profile labels any list of points `model: measured`,
// although nothing was timed here.
CostModel cost_of(const Work& large, const Work& small, double density, Bytes element,
                  double bytes_per_s) {
  const auto fixed_ns = [](const Work& work) {
    return work.launches * kLaunchNs + 1e3 * work.wait_us;
  };
  const double each_ns =
      large.bytes.at(density) * 1e9 / bytes_per_s + large.extra_ps.at(density) / 1e3;
  std::set<Bytes> bends{large.ramp_elements, large.free_elements};
  bends.erase(0);
  if (small.launches != large.launches)
    bends.insert({kSelectedByOneBlock, kSelectedByOneBlock + 1});
  if (bends.empty()) return LinearCost{fixed_ns(large), each_ns / static_cast<double>(element)};
  bends.insert({1, 32 * kMebi});
  MeasuredCost table;
  for (const Bytes n : bends) {
    const auto on_ramp = static_cast<double>(std::min(n, large.ramp_elements));
    const auto paid = static_cast<double>(std::max<Bytes>(n - large.free_elements, 0));
    table.points.emplace_back(n * element, fixed_ns(n <= kSelectedByOneBlock ? small : large) +
                                               on_ramp * large.ramp_ps.at(density) / 1e3 +
                                               paid * each_ns);
  }
  return table;
}

}  // namespace

CompressorCost modeled_cost(const CompressorSpec& compressor, DType grad_dtype, int ranks,
                            const KernelDevice& device) {
  const Stages stages = stages_of(compressor, grad_dtype, ranks);
  const auto cost = [&](const Work& large, const Work& small) {
    return cost_of(large, small, compressor.density, size_of(grad_dtype),
                   device.compression_bytes_per_s.value_or(device.bytes_per_s));
  };
  return {.compress = cost(stages.compress, stages.compress_small),
          .decompress = cost(stages.decompress, stages.decompress),
          .reduce = compressor.bits != 0 ? cost(stages.reduce, stages.reduce) : CostModel()};
}

CompressorTraffic modeled_traffic(const CompressorSpec& compressor, int ranks, Bytes elements) {
  const Stages stages = stages_of(compressor, DType::kFloat32, ranks);
  const auto traffic = [&](const Work& work) {
    return KernelTraffic{
        .launches = work.launches,
        .bytes = work.bytes.at(compressor.density) * static_cast<double>(elements)};
  };
  const bool is_small = elements <= kSelectedByOneBlock;
  KernelTraffic compress = traffic(is_small ? stages.compress_small : stages.compress);
  // In the kernels after top-k's list of candidates, every block reads the same tables. They stay
  // in the cache, so their time is a part of the wait. The number of blocks has a limit.
  constexpr double kTableBytes = 2.8;
  const double more_launches = compress.launches - stages.compress_small.launches;
  if (more_launches > 0) {
    compress.bytes +=
        (more_launches - 1) * kTableBytes * static_cast<double>(std::min(elements, 2 * kMebi));
  }
  return {.compress = compress,
          .decompress = traffic(stages.decompress),
          .reduce = traffic(stages.reduce)};
}

}  // namespace mergewise
