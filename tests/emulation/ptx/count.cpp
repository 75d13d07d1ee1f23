// SPDX-License-Identifier: Apache-2.0
// Counts the work that each compressor's kernels do on a gradient, and prints it as JSON lines for
// count.py. The lines also have what bench/cost/kernel_costs.cpp assumes.
// Usage: ptx_count ELEMENTS [COMPRESSOR[,OPTION=VALUE...][,ranks=N][,tensors=N]...]
#include "bench/cost/kernel_costs.hpp"
#include "bench/micro/block_rig.hpp"
#include "bench/micro/compressor_rig.hpp"
#include "tests/emulation/ptx/runtime.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise {
namespace {

void print_counts(const std::string& id, std::string_view direction, const CompressorTraffic& all) {
  const KernelTraffic& modeled = direction == "compress" ? all.compress
                                 : direction == "reduce" ? all.reduce
                                                         : all.decompress;
  const ptx::Counts counts = ptx::take_counts();
  fmt::print(R"({{"compressor": "{}", "direction": "{}", "launches": {}, "instructions": {}, )"
             R"("bytes_read": {}, "bytes_written": {}, "sectors": {}, "uncoalesced_sectors": {}, )"
             R"("modeled_launches": {}, "modeled_bytes": {}}})"
             "\n",
             id, direction, counts.launches, counts.instructions, counts.bytes_read,
             counts.bytes_written, counts.sectors, counts.uncoalesced_sectors, modeled.launches,
             modeled.bytes);
}

void count(const std::string& id, std::size_t elements) {
  std::istringstream words(id);
  std::string name;
  std::getline(words, name, ',');
  Options options;
  std::uint32_t ranks = 1;
  std::size_t tensors = 1;
  for (std::string word; std::getline(words, word, ',');) {
    const auto [option, value] = parse_assignment(word);
    if (option == "ranks") {
      ranks = static_cast<std::uint32_t>(std::stoul(word.substr(word.find('=') + 1)));
    } else if (option == "tensors") {
      tensors = std::max<std::size_t>(std::stoul(word.substr(word.find('=') + 1)), 1);
    } else {
      options.set(option, value);
    }
  }
  const CompressorSpec spec = compressor_spec(name, options, 1);
  const CompressorTraffic modeled =
      modeled_traffic(spec, static_cast<int>(ranks), static_cast<Bytes>(elements));
  if (spec.bits != 0) {
    BlockRig rig(spec, elements, ranks, tensors);
    (void)ptx::take_counts();
    for (const BlockRig::Stage& stage : rig.stages()) {
      stage.enqueue();
      print_counts(id, stage.name, modeled);
    }
    return;
  }
  CompressorRig rig(spec, elements, tensors);
  rig.compress();  // Later iterations find something in the compressor's memory.
  (void)ptx::take_counts();
  rig.compress();
  print_counts(id, "compress", modeled);
  rig.gather(ranks, CompressorRig::Sent::kLatest);
  rig.decompress();
  rig.stream().synchronize();
  print_counts(id, "decompress", modeled);
}

}  // namespace

}  // namespace mergewise

int main(int argc, char** argv) try {
  const std::vector<std::string> arguments(argv, argv + argc);
  const std::size_t elements = std::stoull(arguments.at(1));
  const std::vector<std::string> named(arguments.begin() + 2, arguments.end());
  for (const std::string& id : named.empty() ? mergewise::compressor_ids() : named) {
    if (id != "none") mergewise::count(id, elements);
  }
} catch (const std::exception& error) {
  fmt::print(stderr, "ptx_count: {}\n", error.what());
  return 2;
}
