// SPDX-License-Identifier: Apache-2.0
// Reads accelerator descriptions (configs/accelerators/*.yaml).
#include "bench/config/choices.hpp"
#include "bench/config/file_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "workloads/roofline.hpp"

#include <algorithm>
#include <cctype>
#include <set>

namespace mergewise {
namespace {

constexpr const char* kAcceleratorSchema = "mergewise/accelerator/1";
constexpr double kMaxRate = 1e21;  // per second, of anything
constexpr double kMinFraction = 1e-3;
// Winograd's F(4x4, 3x3), the fastest in use, multiplies four times less than the direct way.
constexpr double kMaxSquareFraction = 4;
constexpr double kMaxUpdatePasses = 1000;
constexpr double kMinMemoryBytes = 1e6;
constexpr double kMaxMemoryBytes = 1e18;
constexpr std::size_t kMostBases = 8;

/// One map as a file and its bases have it. The file comes last, and overrides their keys.
struct Inherited {
  std::vector<Node> maps;

  [[nodiscard]] Inherited all(std::string_view key) const {
    Inherited values;
    for (const Node& map : maps) {
      if (const auto value = map.find(key)) values.maps.push_back(*value);
    }
    return values;
  }
  [[nodiscard]] std::optional<Node> find(std::string_view key) const {
    const Inherited values = all(key);
    return values.maps.empty() ? std::nullopt : std::optional(values.maps.back());
  }
  [[nodiscard]] Node at(std::string_view key) const {
    const auto value = find(key);
    return value ? *value : maps.back().at(key);
  }
};

/// Returns whether a kind of layer runs GEMMs, and so achieves a fraction of the peak FLOP/s.
bool has_products(const std::string& kind) {
  return kind == name_of(LayerKind::kConv) || kind == kSquareConvolution ||
         kind == name_of(LayerKind::kLinear) || kind == name_of(LayerKind::kAttention);
}

/// Reads the file's `achieved`. A fraction that "conv_square" leaves out is that of "conv". Any
/// other missing fraction is the accelerator's default.
void read_achieved(const Node& node, Accelerator& accelerator) {
  node.allow_keys(achieved_kind_names());
  for (const std::string& kind : achieved_kind_names()) {
    const auto entry = node.find(kind);
    if (!entry) {
      continue;
    }
    AchievedFractions achieved{accelerator.flops_fraction, accelerator.bandwidth_fraction};
    const auto conv = accelerator.achieved.find(name_of(LayerKind::kConv));
    if (kind == kSquareConvolution && conv != accelerator.achieved.end()) {
      achieved = conv->second;
    }
    if (has_products(kind)) {
      entry->allow_keys({"flops", "bandwidth"});
      if (const auto flops = entry->find("flops")) {
        achieved.flops =
            flops->as_number(kMinFraction, kind == kSquareConvolution ? kMaxSquareFraction : 1);
      }
    } else {
      entry->allow_keys({"bandwidth"});
    }
    if (const auto bandwidth = entry->find("bandwidth")) {
      achieved.bandwidth = bandwidth->as_number(kMinFraction, 1);
      achieved.is_of_32_bits = !accelerator.has_16_bits();
    }
    accelerator.achieved[kind] = achieved;
  }
}

bool takes_part(const Model& model, const std::string& prefix) {
  return std::ranges::any_of(model.layers,
                             [&](const Layer& layer) { return layer.name.starts_with(prefix); });
}

PublishedThroughput published_from(const Node& node, const Accelerator& accelerator) {
  node.allow_keys({"model", "samples_per_s", "batch", "image_size", "sequence_length", "without",
                   "compare_only", "outdated", "update_passes", "source"});
  PublishedThroughput published;
  published.model = one_of(node.at("model"), "model", model_ids());
  published.samples_per_s = node.at("samples_per_s").as_number(1e-6, kMaxRate);
  if (const auto batch = node.find("batch")) {
    published.batch = batch->as_integer(1, kMaxBatch);
  }
  if (const auto size = node.find("image_size")) {
    published.arguments.image_size = size->as_integer(1);
  }
  if (const auto length = node.find("sequence_length")) {
    published.arguments.sequence_length = length->as_integer(1);
  }
  if (const auto passes = node.find("update_passes")) {
    published.update_passes = passes->as_number(0, kMaxUpdatePasses);
  }
  if (const auto compare_only = node.find("compare_only")) {
    published.compare_only = compare_only->as_bool();
  }
  if (const auto outdated = node.find("outdated")) published.outdated = outdated->as_bool();
  if (const auto source = node.find("source")) {
    published.source = source->as_string();
  }
  Model model;
  try {
    model = build_model(published.model, published.arguments);
  } catch (const InputError& error) {
    node.fail(error.what());
  }
  if (const auto without = node.find("without")) {
    published.without = without->as_string();
    if (!takes_part(model, published.without)) {
      without->fail("no layer of '" + published.model + "' begins with '" + published.without +
                    "', expected the beginning of the names of layers to leave out");
    }
  }
  if (update_time(published, model, accelerator) >=
      1e9 * static_cast<double>(published.batch) / published.samples_per_s) {
    node.at("update_passes")
        .fail("the update alone would take the whole iteration, expected fewer passes");
  }
  return published;
}

/// Two published runs of one model must differ in their input or their batch.
bool same_training(const PublishedThroughput& one, const PublishedThroughput& other) {
  return one.model == other.model && one.batch == other.batch &&
         one.arguments.image_size == other.arguments.image_size &&
         one.arguments.sequence_length == other.arguments.sequence_length &&
         one.without == other.without;
}

/// Without runs of its own, a device keeps the factors of those of its `base`, which may be null.
void read_throughput(const std::optional<Node>& own, const std::shared_ptr<const Accelerator>& base,
                     Accelerator& accelerator) {
  const auto throughput = own ? own->find("throughput") : std::nullopt;
  accelerator.throughput.clear();
  accelerator.measured_on = nullptr;
  if (!throughput && base && base->arithmetic == accelerator.arithmetic) {
    accelerator.throughput = base->throughput;
    accelerator.measured_on = base->measured_on ? base->measured_on : base;
  }
  if (throughput) {
    for (const Node& entry : throughput->as_list()) {
      PublishedThroughput published = published_from(entry, accelerator);
      for (const PublishedThroughput& earlier : accelerator.throughput) {
        if (same_training(earlier, published)) {
          entry.at("model").fail("'" + published.model +
                                 "' has a throughput for this input and batch already, expected "
                                 "one entry for each");
        }
      }
      accelerator.throughput.push_back(std::move(published));
    }
  }
}

void read_arithmetic_rates(const Inherited& node, Accelerator& accelerator) {
  accelerator.peak_flops = node.at("peak_flops").as_number(1, kMaxRate);
  accelerator.flops_fraction = node.at("flops_fraction").as_number(kMinFraction, 1);
  const Inherited tables = node.all("achieved");
  for (const Node& achieved : tables.maps) read_achieved(achieved, accelerator);
}

/// Returns the device with the overrides of the file's key `arithmetic`, or null without that key.
/// Published runs in another arithmetic do not apply to it.
std::shared_ptr<const Accelerator> read_variant(const Inherited& root,
                                                const std::string& arithmetic,
                                                const std::shared_ptr<const Accelerator>& base,
                                                Accelerator accelerator) {
  if (!root.find(arithmetic)) return nullptr;
  const Node node = root.at(arithmetic);
  if (accelerator.arithmetic == arithmetic) {
    node.fail("the file's `arithmetic` is " + arithmetic + " already, expected no `" + arithmetic +
              "` beside it");
  }
  node.allow_keys({"peak_flops", "flops_fraction", "achieved", "throughput"});
  accelerator.arithmetic = arithmetic;
  read_arithmetic_rates(root.all(arithmetic), accelerator);
  read_throughput(root.maps.back().find(arithmetic), base, accelerator);
  return std::make_shared<const Accelerator>(std::move(accelerator));
}

void read_variants(const Inherited& root, const Accelerator& base, Accelerator& accelerator) {
  const Accelerator own = accelerator;
  accelerator.bf16 = read_variant(root, "bf16", base.bf16, own);
  accelerator.fp16 = read_variant(root, "fp16", base.fp16, own);
  accelerator.fp32 = read_variant(root, "fp32", base.fp32, own);
  // Tensor cores that have bf16 run fp16 at the same rate.
  Accelerator half = accelerator.bf16 ? *accelerator.bf16 : own;
  if (accelerator.fp16 || own.arithmetic == "fp16" || half.arithmetic != "bf16") return;
  half.arithmetic = "fp16";
  accelerator.fp16 = std::make_shared<const Accelerator>(std::move(half));
}

std::vector<std::string> gpu_names_in(const Node& root) {
  std::vector<std::string> names;
  if (const auto list = root.find("names")) {
    for (const Node& name : list->as_list()) names.push_back(name.as_string());
  }
  return names;
}

Accelerator accelerator_from(const Inherited& root, const std::string& name,
                             const std::shared_ptr<const Accelerator>& base) {
  const Node& own = root.maps.back();
  static_cast<void>(one_of(root.at("schema"), "schema", {kAcceleratorSchema}));
  Accelerator accelerator;
  accelerator.name = name;
  accelerator.names = gpu_names_in(own);
  if (const auto description = own.find("description"))
    accelerator.description = description->as_string();
  if (const auto fitted = root.find("fitted")) accelerator.fitted = fitted->as_bool();
  accelerator.arithmetic =
      one_of(root.at("arithmetic"), "arithmetic", {"fp32", "tf32", "bf16", "fp16"});
  // The lower limit catches a size in gigabytes that was written without its unit.
  if (const auto memory = root.find("memory_bytes"))
    accelerator.memory_bytes =
        static_cast<Bytes>(memory->as_number(kMinMemoryBytes, kMaxMemoryBytes));
  accelerator.memory_bytes_per_s = root.at("memory_bytes_per_s").as_number(1, kMaxRate);
  accelerator.bandwidth_fraction = root.at("bandwidth_fraction").as_number(kMinFraction, 1);
  const auto compression = root.find("compression_bandwidth_fraction");
  accelerator.compression_bandwidth_fraction =
      compression ? compression->as_number(kMinFraction, 1) : accelerator.bandwidth_fraction;
  read_arithmetic_rates(root, accelerator);
  if (const auto overhead = root.find("layer_overhead_ns")) {
    accelerator.layer_overhead_ns = overhead->as_number(0, 1e9);
  }
  if (const auto host = root.find("host_per_tensor_ns"))
    accelerator.host_per_tensor_ns = host->as_number(0, 1e9);
  if (const auto gbps = root.find("network_gbps"))
    accelerator.network_gbps = gbps->as_number(1e-6, 1e9);
  read_throughput(own, base, accelerator);
  if (const auto gbps = root.find("node_gbps")) accelerator.node_gbps = gbps->as_number(1e-6, 1e9);
  if (const auto gbps = root.find("pcie_gbps")) accelerator.pcie_gbps = gbps->as_number(1e-6, 1e9);
  if (const auto link = root.find("node_link")) {
    accelerator.node_link = one_of(*link, "node_link", node_link_names());
  }
  read_variants(root, base ? *base : Accelerator(), accelerator);
  return accelerator;
}

/// Returns the file's name and contents, and then those of its bases.
std::vector<std::pair<std::string, Node>> with_bases(std::filesystem::path file,
                                                     const std::filesystem::path& directory) {
  std::vector<std::pair<std::string, Node>> files;
  while (true) {
    const Node root = parse_file(file, kConfigLimits);
    reject_other_kind(root, "accelerator");
    root.allow_keys({"schema",
                     "name",
                     "description",
                     "arithmetic",
                     "peak_flops",
                     "flops_fraction",
                     "memory_bytes_per_s",
                     "bandwidth_fraction",
                     "compression_bandwidth_fraction",
                     "achieved",
                     "layer_overhead_ns",
                     "throughput",
                     "bf16",
                     "fp16",
                     "fp32",
                     "memory_bytes",
                     "node_gbps",
                     "node_link",
                     "pcie_gbps",
                     "network_gbps",
                     "base",
                     "names",
                     "fitted",
                     "host_per_tensor_ns"});
    // Results name the accelerator, and that name must lead back to the file.
    files.emplace_back(file.stem().string(), root);
    const auto base = root.find("base");
    if (!base) return files;
    if (files.size() > kMostBases)
      base->fail(
          "the bases form a circle or a chain of more than 8, expected a file without `base` at "
          "their end");
    const std::string id = accelerator_id(base->as_string(), directory);
    try {
      file = names_a_file(id) ? file.parent_path() / id : yaml_file(id, directory, "accelerator");
    } catch (const InputError& error) {
      base->fail(error.what());
    }
  }
}

/// "RTX 3090 Ti" has the words "rtx3090" and "ti".
std::set<std::string> gpu_words(const std::string& name) {
  std::set<std::string> words;
  std::string word;
  for (std::size_t i = 0; i <= name.size(); ++i) {
    const auto letter = static_cast<unsigned char>(name[i]);
    if (std::isalnum(letter) != 0) {
      word += static_cast<char>(std::tolower(letter));
    } else if (word != "rtx" || i == name.size() ||
               std::isdigit(static_cast<unsigned char>(name[i + 1])) == 0) {
      words.insert(std::exchange(word, ""));
    }
  }
  return words;
}

/// "NVIDIA GeForce RTX 4090" and "rtx-4090" both become "4090".
std::string bare_gpu_name(const std::string& name) {
  std::string bare = as_id(name);
  std::erase_if(bare, [](char c) { return c == '_' || c == ' '; });
  for (const std::string_view brand : {"nvidia", "geforce", "tesla", "rtx"}) {
    if (bare.starts_with(brand)) bare.erase(0, brand.size());
  }
  return bare;
}

}  // namespace

const std::vector<std::string>& achieved_kind_names() {
  static const std::vector<std::string> kNames = [] {
    std::vector<std::string> names = layer_kind_names();
    const auto conv = std::ranges::find(names, name_of(LayerKind::kConv));
    names.insert(conv + 1, kSquareConvolution);
    return names;
  }();
  return kNames;
}

std::vector<std::string> accelerator_ids(const std::filesystem::path& directory) {
  return yaml_ids(directory, "accelerator");
}

GpuMatch match_gpu(const std::string& name, const std::filesystem::path& directory) {
  if (name.empty() || names_a_file(name)) return {name};
  const std::vector<std::string> ids = accelerator_ids(directory);
  const std::string bare = bare_gpu_name(name);
  if (const auto id = std::ranges::find(ids, bare, bare_gpu_name); id != ids.end()) return {*id};
  const std::set<std::string> words = gpu_words(name);
  GpuMatch match{.id = name, .pcie = words.contains("pcie") || words.contains("nvl")};
  for (const std::string& id : ids) {
    const auto names = gpu_names_in(parse_file(directory / (id + ".yaml"), kConfigLimits));
    if (std::ranges::contains(names, bare, bare_gpu_name)) return {id, false, match.pcie};
    // A driver's name has no underscore, so one with it is a misspelled id.
    if (!name.contains('_') && std::ranges::includes(words, gpu_words(id)) &&
        (!match.variant || id.size() > match.id.size()))
      match = {id, true, match.pcie};
  }
  return match;
}

std::string accelerator_id(const std::string& name, const std::filesystem::path& directory) {
  return match_gpu(name, directory).id;
}

Accelerator load_accelerator(const std::string& id, const std::filesystem::path& directory) {
  const auto files =
      with_bases(yaml_file(accelerator_id(id, directory), directory, "accelerator"), directory);
  Inherited root;
  std::shared_ptr<const Accelerator> accelerator;
  for (auto file = files.rbegin(); file != files.rend(); ++file) {
    root.maps.push_back(file->second);
    accelerator =
        std::make_shared<const Accelerator>(accelerator_from(root, file->first, accelerator));
  }
  return *accelerator;
}

}  // namespace mergewise
