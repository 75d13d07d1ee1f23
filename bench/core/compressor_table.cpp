// SPDX-License-Identifier: Apache-2.0
#include "bench/core/compressor_table.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"

#include <utility>

namespace mergewise {
namespace {

constexpr double kMinDensity = 1e-12;

OptionSpec word(const char* name, const char* summary, std::vector<std::string> choices) {
  std::string first = choices.front();
  return {.name = name,
          .kind = OptionKind::kWord,
          .summary = summary,
          .default_value = std::move(first),
          .choices = std::move(choices)};
}

OptionSpec number(const char* name, const char* summary, double value, double minimum,
                  double maximum) {
  return {.name = name,
          .kind = OptionKind::kNumber,
          .summary = summary,
          .default_value = value,
          .minimum = minimum,
          .maximum = maximum,
          .choices = {}};
}

OptionSpec integer(const char* name, const char* summary, std::int64_t value, double minimum,
                   double maximum) {
  return {.name = name,
          .kind = OptionKind::kInteger,
          .summary = summary,
          .default_value = value,
          .minimum = minimum,
          .maximum = maximum,
          .choices = {}};
}

OptionSpec density() {
  return number("density", "the fraction of the elements that is sent", 0.001, kMinDensity, 1);
}
OptionSpec memory(std::vector<std::string> accepted) {
  return word("memory", "the error-feedback or momentum state between iterations",
              std::move(accepted));
}
OptionSpec scale() {
  return word("scale", "a scale for each tensor, or one for the whole bucket", {"tensor", "group"});
}
OptionSpec messages() {
  return integer("messages", "2 sends indices and values separately", 1, 1, 2);
}
OptionSpec momentum() { return number("momentum", "the momentum factor", 0.9, 0, 1); }
OptionSpec seed() {
  return {.name = "seed",
          .kind = OptionKind::kInteger,
          .summary = "the random seed; run: the seed of the run",
          .default_value = "run",
          .choices = {"run"}};
}

constexpr Bytes kValueBytes = 4;  // The bytes of an fp32 value, scale or norm.

Bytes divide_up(Bytes n, Bytes size) { return n / size + (n % size != 0 ? 1 : 0); }
Bytes norm_count(const MessageContent& bucket) {
  return bucket.spec.bucket > 0 ? divide_up(bucket.n, bucket.spec.bucket) : 1;
}
Bytes index_size(const MessageContent& bucket) { return bucket.n <= 0x7FFFFFFF ? 4 : 8; }
// An entry is an index and an fp32 value. The index is an int32 if that can address all elements,
// and otherwise an int64.
Bytes entry(const MessageContent& bucket) { return index_size(bucket) + kValueBytes; }
// An entry is a bf16 value and a 16-bit position. Each block of 2^16 elements has a count.
Bytes compact(const MessageContent& bucket) {
  return 4 * bucket.k + index_size(bucket) * divide_up(bucket.n, Bytes{1} << 16);
}
Bytes signs(const MessageContent& bucket) { return divide_up(bucket.n, 8); }

constexpr bool kReduced = false;
constexpr bool kGathered = true;

// A block of up to 128 elements has its codes and a bf16 step. Blocks end with their tensor, so
// this is the size for the largest number of blocks that these tensors can have.
Bytes blocks(const MessageContent& bucket) {
  constexpr Bytes kBlock = 128;
  return (bucket.n + (kBlock - 1) * bucket.t) / kBlock * (kBlock * bucket.spec.bits / 8 + 2);
}

CompressorRow two_rounds(const char* id, const char* sends, int bits) {
  return {id,
          sends,
          kReduced,
          blocks,
          {memory({"none"}),
           word("topology", "hierarchical sums the ranks of a host in fp32 first",
                {"auto", "flat", "hierarchical"}),
           seed()},
          bits};
}

std::vector<CompressorRow> all_reducing_rows() {
  return {
      {"none", "uncompressed gradients", kReduced, nullptr, {}},
      {"fp16",
       "half-precision numbers",
       kReduced,
       [](const MessageContent& g) { return 2 * g.n; },
       {memory({"none", "residual"})}},
      {"bf16",
       "half-precision numbers (bfloat16)",
       kReduced,
       [](const MessageContent& g) { return 2 * g.n; },
       {memory({"none", "residual"})}},
      two_rounds("int8", "8-bit blocks, all-reduced in two rounds", 8),
      two_rounds("int4", "4-bit blocks, all-reduced in two rounds", 4),
  };
}

std::vector<CompressorRow> sparsifier_rows() {
  return {
      {"topk",
       "the largest values and their indices",
       kGathered,
       [](const MessageContent& g) { return g.spec.compact_entries ? compact(g) : entry(g) * g.k; },
       {density(), memory({"residual", "none"}), messages(),
        word("entries", "compact sends bf16 values and 16-bit positions, in half the bytes",
             {"plain", "compact"})}},
      {"dgc",
       "as topk, but selected by a sampled threshold",
       kGathered,
       [](const MessageContent& g) { return entry(g) * g.k + kValueBytes * g.v; },
       {density(), memory({"velocity"}), momentum(),
        number("clip", "the largest norm of a rank's gradient per bucket; 0: no limit", 0, 0, 1e30),
        integer("warm_up",
                "iterations over which the fraction sent falls from 1/4 to the given density", 0, 0,
                1e9),
        word("vectors", "how tensors of one dimension are sent", {"dense", "sparse"}), seed()}},
      {"randk",
       "values at random indices",
       kReduced,
       [](const MessageContent& g) {
         return (g.spec.sends_indices ? entry(g) : kValueBytes) * g.k;
       },
       {density(), memory({"none", "residual"}),
        word("indices", "the same indices on all ranks, or each rank's own, which it sends",
             {"shared", "sent"}),
        messages(), seed()}},
  };
}

std::vector<CompressorRow> gathering_quantizer_rows() {
  return {
      {"qsgd",
       "8-bit levels, a norm for each block of elements",
       kGathered,
       [](const MessageContent& g) { return g.n + kValueBytes * norm_count(g); },
       {memory({"none", "residual"}),
        integer("bucket", "elements that share a norm, a multiple of 8; 0: the whole bucket", 512,
                0, 1e9),
        seed()}},
      {"signsgd",
       "signs, for a majority vote",
       kGathered,
       [](const MessageContent& g) { return signs(g); },
       {memory({"none"}), seed()}},
      {"ef_signsgd",
       "signs, a scale for each tensor",
       kGathered,
       [](const MessageContent& g) { return signs(g) + kValueBytes * g.t; },
       {memory({"residual"}), scale()}},
      {"onebit",
       "signs, two means for each tensor",
       kGathered,
       [](const MessageContent& g) { return signs(g) + 2 * kValueBytes * g.t; },
       {memory({"residual"}), scale()}},
      {"signum",
       "signs of the momentum, for a majority vote",
       kGathered,
       [](const MessageContent& g) { return signs(g); },
       {memory({"momentum"}), momentum(), seed()}},
      {"terngrad",
       "2-bit values, a maximum for each tensor",
       kGathered,
       [](const MessageContent& g) { return divide_up(g.n, 4) + kValueBytes * g.t; },
       {memory({"none", "residual"}), scale(), seed()}},
  };
}

}  // namespace

const std::vector<CompressorRow>& compressor_table() {
  static const std::vector<CompressorRow> kRows = [] {
    std::vector<CompressorRow> rows;
    for (const auto& part : {all_reducing_rows(), sparsifier_rows(), gathering_quantizer_rows()}) {
      rows.append_range(part);
    }
    return rows;
  }();
  return kRows;
}

const CompressorRow& compressor_row(const std::string& id) {
  for (const CompressorRow& row : compressor_table()) {
    if (id == row.id) return row;
  }
  throw InputError(unknown_name("compressor", id, compressor_ids()));
}

}  // namespace mergewise
