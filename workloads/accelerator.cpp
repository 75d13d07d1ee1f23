// SPDX-License-Identifier: Apache-2.0
// Reads accelerator descriptions (configs/accelerators/*.yaml).
#include "bench/config/choices.hpp"
#include "bench/config/file_kind.hpp"
#include "bench/core/error.hpp"
#include "workloads/gpu_memory.hpp"
#include "workloads/roofline.hpp"

#include <algorithm>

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
    }
    accelerator.achieved[kind] = achieved;
  }
}

bool takes_part(const Model& model, const std::string& prefix) {
  return std::any_of(model.layers.begin(), model.layers.end(),
                     [&](const Layer& layer) { return layer.name.starts_with(prefix); });
}

PublishedThroughput published_from(const Node& node, const Accelerator& accelerator) {
  node.allow_keys({"model", "samples_per_s", "batch", "image_size", "sequence_length", "without",
                   "compare_only", "update_passes", "source"});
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

void read_throughput(const Node& root, Accelerator& accelerator) {
  if (const auto throughput = root.find("throughput")) {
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

/// Returns the device with the overrides of the file's key `arithmetic`, or null without that key.
/// Published runs in another arithmetic do not apply to it.
std::shared_ptr<const Accelerator> read_variant(const Node& root, const std::string& arithmetic,
                                                Accelerator accelerator) {
  if (!root.find(arithmetic)) return nullptr;
  const Node node = root.at(arithmetic);
  if (accelerator.arithmetic == arithmetic) {
    node.fail("the file's `arithmetic` is " + arithmetic + " already, expected no `" + arithmetic +
              "` beside it");
  }
  node.allow_keys({"peak_flops", "flops_fraction", "achieved", "throughput"});
  accelerator.arithmetic = arithmetic;
  accelerator.peak_flops = node.at("peak_flops").as_number(1, kMaxRate);
  accelerator.flops_fraction = node.at("flops_fraction").as_number(kMinFraction, 1);
  if (const auto achieved = node.find("achieved")) {
    read_achieved(*achieved, accelerator);
  }
  accelerator.throughput.clear();
  read_throughput(node, accelerator);
  return std::make_shared<const Accelerator>(std::move(accelerator));
}

void read_variants(const Node& root, Accelerator& accelerator) {
  const Accelerator own = accelerator;
  accelerator.bf16 = read_variant(root, "bf16", own);
  accelerator.fp16 = read_variant(root, "fp16", own);
  accelerator.fp32 = read_variant(root, "fp32", own);
  // Tensor cores that have bf16 run fp16 at the same rate.
  Accelerator half = accelerator.bf16 ? *accelerator.bf16 : own;
  if (accelerator.fp16 || own.arithmetic == "fp16" || half.arithmetic != "bf16") return;
  half.arithmetic = "fp16";
  accelerator.fp16 = std::make_shared<const Accelerator>(std::move(half));
}

std::optional<Bytes> memory_from(const Node& root) {
  const auto memory = root.find("memory_bytes");
  if (!memory) return std::nullopt;
  // The lower limit catches a size in gigabytes that was written without its unit.
  return static_cast<Bytes>(memory->as_number(kMinMemoryBytes, kMaxMemoryBytes));
}

Accelerator accelerator_from(const Node& root, const std::string& expected_name) {
  reject_other_kind(root, "accelerator");
  root.allow_keys({"schema", "name", "description", "arithmetic", "peak_flops", "flops_fraction",
                   "memory_bytes_per_s", "bandwidth_fraction", "achieved", "layer_overhead_ns",
                   "throughput", "bf16", "fp16", "fp32", "memory_bytes", "node_gbps"});
  static_cast<void>(memory_from(root));
  static_cast<void>(one_of(root.at("schema"), "schema", {kAcceleratorSchema}));
  Accelerator accelerator;
  // One id everywhere: results name the accelerator, so the name must lead back to the file.
  accelerator.name = one_of(root.at("name"), "accelerator name", {expected_name});
  if (const auto description = root.find("description")) {
    accelerator.description = description->as_string();
  }
  accelerator.arithmetic =
      one_of(root.at("arithmetic"), "arithmetic", {"fp32", "tf32", "bf16", "fp16"});
  accelerator.peak_flops = root.at("peak_flops").as_number(1, kMaxRate);
  accelerator.flops_fraction = root.at("flops_fraction").as_number(kMinFraction, 1);
  accelerator.memory_bytes_per_s = root.at("memory_bytes_per_s").as_number(1, kMaxRate);
  accelerator.bandwidth_fraction = root.at("bandwidth_fraction").as_number(kMinFraction, 1);
  if (const auto achieved = root.find("achieved")) {
    read_achieved(*achieved, accelerator);
  }
  if (const auto overhead = root.find("layer_overhead_ns")) {
    accelerator.layer_overhead_ns = overhead->as_number(0, 1e9);
  }
  read_throughput(root, accelerator);
  if (const auto gbps = root.find("node_gbps")) accelerator.node_gbps = gbps->as_number(1e-6, 1e9);
  read_variants(root, accelerator);
  return accelerator;
}

}  // namespace

const std::vector<std::string>& achieved_kind_names() {
  static const std::vector<std::string> kNames = [] {
    std::vector<std::string> names = layer_kind_names();
    const auto conv = std::find(names.begin(), names.end(), name_of(LayerKind::kConv));
    names.insert(conv + 1, kSquareConvolution);
    return names;
  }();
  return kNames;
}

std::vector<std::string> accelerator_ids(const std::filesystem::path& directory) {
  return yaml_ids(directory, "accelerator");
}

Accelerator load_accelerator(const std::string& id, const std::filesystem::path& directory) {
  const std::filesystem::path file = yaml_file(id, directory, "accelerator");
  return accelerator_from(parse_file(file, kConfigLimits), file.stem().string());
}

std::optional<Bytes> accelerator_memory(const std::string& id,
                                        const std::filesystem::path& directory) {
  return memory_from(parse_file(yaml_file(id, directory, "accelerator"), kConfigLimits));
}

}  // namespace mergewise
