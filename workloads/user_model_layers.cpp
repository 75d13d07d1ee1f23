// SPDX-License-Identifier: Apache-2.0
#include "workloads/user_model_layers.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "workloads/model_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace mergewise::detail {
namespace {

// Far beyond any model, and small enough that a whole batch stays below 2^63.
constexpr std::int64_t kMaxSize = std::int64_t{1} << 31;
constexpr std::int64_t kMaxMacs = std::int64_t{1} << 50;         // of the model
constexpr std::int64_t kMaxActivations = std::int64_t{1} << 36;  // of a layer, in elements
constexpr std::int64_t kMaxAllActivations = std::int64_t{1} << 39;
constexpr std::int64_t kFloatBytes = 4;

// No product of three such sizes overflows.
constexpr std::int64_t kMaxSide = std::int64_t{1} << 20;

// As in PyTorch, one number stands for both axes.
Convolution::Pair pair_from(const Node& node, std::int64_t least) {
  const auto side = [least](const Node& one) { return one.as_integer(least, kMaxSide); };
  if (node.is_scalar()) return {side(node), side(node)};
  if (node.as_list().size() != 2) node.fail("expected one number, or [height, width]");
  return {side(node.as_list()[0]), side(node.as_list()[1])};
}

// The layer must be the same work with cuDNN and as GEMMs.
void check_convolution(const Node& node, const Convolution& shape, std::int64_t images,
                       const Layer& layer) {
  if (shape.in_channels % shape.groups != 0 || shape.out_channels % shape.groups != 0) {
    node.fail(
        fmt::format("the convolution has {} groups, expected a divisor of its {} and {} channels",
                    shape.groups, shape.in_channels, shape.out_channels));
  }
  const Gemm& gemm = layer.gemms.front();
  const std::int64_t pixels = shape.output(0) * shape.output(1);
  const auto size = layer.output.rbegin();
  if (layer.transposed) {
    if (shape.outputs() == layer.inputs / images && pixels == gemm.m / images &&
        gemm.n == shape.window() && gemm.k * gemm.count == shape.out_channels &&
        gemm.count == shape.groups)
      return;
    node.fail(
        fmt::format("the transposed convolution does not give the inputs, the output and the "
                    "product of layer '{}': correct it, or leave it out",
                    layer.name));
  }
  if (shape.output(0) == size[1] && shape.output(1) == size[0] &&
      shape.inputs() == layer.inputs / images && pixels == gemm.m / images &&
      gemm.n * gemm.count == shape.out_channels && gemm.k == shape.window() &&
      gemm.count == shape.groups)
    return;
  node.fail(fmt::format(
      "the convolution has {} inputs, the output [{}, {}, {}] and the product {{m: {}, n: {}, k: "
      "{}, count: {}}}, expected those of layer '{}': correct it, or leave it out",
      shape.inputs(), shape.out_channels, shape.output(0), shape.output(1), pixels,
      shape.out_channels / shape.groups, shape.window(), shape.groups, layer.name));
}

Convolution read_convolution(const Node& node, const Layer& layer) {
  node.allow_keys({"input", "kernel", "stride", "padding", "dilation", "groups", "transposed"});
  // A sample may have several images, as a video has.
  const bool has_images = layer.output.size() == 4 && layer.output[0] > 0;
  if (layer.kind != LayerKind::kConv || (layer.output.size() != 3 && !has_images) ||
      layer.gemms.size() != 1) {
    node.fail(
        "`convolution` needs a layer of the kind conv, with one product and an output [channels, "
        "height, width]");
  }
  const Node input = node.at("input");
  if (input.as_list().size() != 3) input.fail("expected [channels, height, width]");
  const auto size = [&](std::size_t i) { return input.as_list()[i].as_integer(1, kMaxSide); };
  Convolution shape{.in_channels = size(0),
                    .out_channels = layer.output[has_images ? 1 : 0],
                    .image = {size(1), size(2)},
                    .kernel = pair_from(node.at("kernel"), 1)};
  if (const auto stride = node.find("stride")) shape.stride = pair_from(*stride, 1);
  if (const auto padding = node.find("padding")) shape.padding = pair_from(*padding, 0);
  if (const auto dilation = node.find("dilation")) shape.dilation = pair_from(*dilation, 1);
  if (const auto groups = node.find("groups")) shape.groups = groups->as_integer(1, kMaxSide);
  const std::int64_t images = has_images ? layer.output[0] : 1;
  if (layer.transposed) {
    const auto side = layer.output.rbegin();
    if (std::max({side[0], side[1], side[2]}) > kMaxSide ||
        std::min({side[0], side[1], side[2]}) < 1)
      node.fail(
          fmt::format("expected an output with 1 to {} channels, rows and columns", kMaxSide));
    std::swap(shape.in_channels, shape.out_channels);
    shape.image = {side[1], side[0]};
    if (shape.output(0) != size(1) || shape.output(1) != size(2))
      input.fail(fmt::format("expected {} x {} pixels, which give the layer's output",
                             shape.output(0), shape.output(1)));
  }
  check_convolution(node, shape, images, layer);
  shape.batch = images;
  return shape;
}

SavedBytes saved_bytes_from(const Node& node) {
  const std::vector<Node>& sizes = node.as_list();
  if (sizes.size() != 3) node.fail("expected the bytes [in fp32, in 16 bits, under autocast]");
  const auto size = [&](std::size_t i) { return sizes[i].as_integer(0, kMaxTotalBytes); };
  return {size(0), size(1), size(2)};
}

void read_training_keys(const Node& node, Layer& layer) {
  for (const auto& [key, flag] : {std::pair{"first", &layer.first},
                                  {"frozen", &layer.frozen},
                                  {"batched", &layer.batched},
                                  {"recomputed", &layer.recomputed}}) {
    if (const auto value = node.find(key)) *flag = value->as_bool();
  }
  if (const auto weights = node.find("weights"))
    layer.weights = weights->as_integer(0, kMaxElements);
  if (const auto masked = node.find("masked"))
    layer.saved.masked_elements = masked->as_integer(0, kMaxElements);
  if (const auto saved = node.find("saved_bytes")) layer.saved_bytes = saved_bytes_from(*saved);
  if (const auto saved = node.find("fixed_saved_bytes"))
    layer.fixed_saved_bytes = saved_bytes_from(*saved);
}

class LayerReader {
 public:
  explicit LayerReader(Model& model) : model_(model) {
    for (std::size_t index = 0; index < model.tensors.size(); ++index) {
      index_of_.emplace(model.tensors[index].name, index);
    }
  }

  void read(const Node& node) {
    node.allow_keys({"name",
                     "kind",
                     "tensors",
                     "shared",
                     "output",
                     "inputs",
                     "activations",
                     "pooled",
                     "products",
                     "convolution",
                     "axes",
                     "first",
                     "macs",
                     "parameter_bytes",
                     "activation_bytes",
                     "frozen",
                     "batched",
                     "recomputed",
                     "weights",
                     "masked",
                     "saved_bytes",
                     "fixed_saved_bytes"});
    Layer layer;
    layer.name = name_from(node.at("name"));
    if (!names_.insert(layer.name).second) {
      node.at("name").fail("'" + layer.name + "' is a layer already, expected unique names");
    }
    layer.kind = kind_from(node.at("kind"));
    if (const auto tensors = node.find("tensors")) {
      layer.tensors = own_tensors(*tensors);
    }
    if (const auto shared = node.find("shared")) {
      layer.shared = shared_tensors(*shared);
    }
    layer.output = shape_from(node.at("output"));
    const std::int64_t most = model_.recorded ? 4 * kMaxElements : kMaxActivations;
    layer.inputs = node.at("inputs").as_integer(0, most);
    layer.activations = node.at("activations").as_integer(0, most);
    check_activations(node, layer);
    if (const auto pooled = node.find("pooled")) layer.pooled = pooled->as_integer(0, most);
    if (const auto products = node.find("products")) {
      read_products(*products, layer);
    }
    if (const auto axes = node.find("axes")) layer.axes = axes->as_integer(2, 3);
    if (const auto convolution = node.find("convolution")) {
      if (const auto transposed = convolution->find("transposed"))
        layer.transposed = transposed->as_bool();
      layer.convolution = read_convolution(*convolution, layer);
      if (!layer.transposed) layer.stride = std::ranges::max(layer.convolution->stride);
    }
    read_training_keys(node, layer);
    if (!layer.has_backward() && !layer.tensors.empty())
      node.fail("a layer that is `first` and `frozen` has no backward pass, expected no `tensors`");
    check_totals(node, layer);
    model_.layers.push_back(std::move(layer));
  }

  void check_owners(const Node& list) const {
    for (std::size_t index = 0; index < model_.tensors.size(); ++index) {
      if (owned_.count(index) == 0 && !model_.tensors[index].unused) {
        list.fail("tensor '" + model_.tensors[index].name +
                  "' belongs to no layer, expected each in one layer's `tensors`");
      }
    }
  }

 private:
  static LayerKind kind_from(const Node& node) {
    const std::vector<std::string>& names = layer_kind_names();
    const auto found = std::ranges::find(names, spelled_as(node.text(), names));
    if (found == names.end()) {
      node.fail(unknown_name("kind of layer", node.as_string(), names));
    }
    return static_cast<LayerKind>(found - names.begin());
  }

  [[nodiscard]] std::size_t tensor_from(const Node& node) const {
    const auto found = index_of_.find(node.as_string());
    if (found == index_of_.end()) {
      node.fail("'" + node.as_string() + "' is none of the file's tensors, expected one of them");
    }
    return found->second;
  }

  std::vector<std::size_t> own_tensors(const Node& list) {
    std::vector<std::size_t> own;
    for (const Node& node : list.as_list()) {
      own.push_back(tensor_from(node));
      if (model_.tensors[own.back()].unused)
        node.fail("'" + node.as_string() + "' is unused, expected it in no layer's `tensors`");
      if (!owned_.insert(own.back()).second) {
        node.fail("'" + node.as_string() +
                  "' belongs to a layer already, expected it under `shared` here");
      }
    }
    return own;
  }

  [[nodiscard]] std::vector<std::size_t> shared_tensors(const Node& list) const {
    std::vector<std::size_t> shared;
    for (const Node& node : list.as_list()) {
      shared.push_back(tensor_from(node));
      if (owned_.count(shared.back()) == 0) {
        node.fail("'" + node.as_string() + "' belongs to no earlier layer that could share it");
      }
      if (std::ranges::count(shared, shared.back()) > 1) {
        node.fail("'" + node.as_string() + "' is shared already, expected each tensor once");
      }
    }
    return shared;
  }

  void read_products(const Node& list, Layer& layer) {
    const bool counted = layer.kind == LayerKind::kConv || layer.kind == LayerKind::kLinear;
    for (const Node& node : list.as_list()) {
      node.allow_keys({"m", "n", "k", "count", "batch_in_count"});
      Gemm gemm;
      gemm.m = node.at("m").as_integer(1, kMaxSize);
      gemm.n = node.at("n").as_integer(1, kMaxSize);
      gemm.k = node.at("k").as_integer(1, kMaxSize);
      if (const auto count = node.find("count")) {
        gemm.count = count->as_integer(1, kMaxSize);
      }
      if (const auto in_count = node.find("batch_in_count")) {
        gemm.batch_in_count = in_count->as_bool();
      }
      if (gemm.m * gemm.n > kMaxMacs / gemm.k || gemm.m * gemm.n * gemm.k > kMaxMacs / gemm.count) {
        node.fail("the product has more than 2^50 multiply-accumulates, expected a smaller one");
      }
      macs_ += gemm.macs();
      if (macs_ > (kMaxMacs << extra_bits_)) {
        node.fail(fmt::format(
            "the products have more than 2^{} multiply-accumulates up to here, expected fewer",
            50 + extra_bits_));
      }
      layer.macs += counted ? gemm.macs() : 0;
      layer.gemms.push_back(gemm);
    }
  }

  void check_activations(const Node& node, const Layer& layer) {
    if (layer.activations < layer.outputs()) {
      node.at("activations")
          .fail(fmt::format("'{}' is less than the {} elements that the layer puts out, expected "
                            "all that it reads and writes",
                            node.at("activations").text(), layer.outputs()));
    }
    activations_ += layer.inputs + layer.activations;
    if (activations_ > (kMaxAllActivations << extra_bits_)) {
      node.fail(fmt::format("the layers move more than 2^{} activations up to here, expected fewer",
                            39 + extra_bits_));
    }
  }

  // A file may repeat derived values for its readers, but they must be right.
  void check_totals(const Node& node, const Layer& layer) const {
    const std::vector<std::pair<const char*, std::int64_t>> totals{
        {"macs", layer.macs},
        {"parameter_bytes", kFloatBytes * model_.parameters(layer)},
        {"activation_bytes", kFloatBytes * layer.outputs()}};
    for (const auto& [key, value] : totals) {
      const auto stated = node.find(key);
      if (stated && stated->as_integer() != value) {
        stated->fail(fmt::format("'{}' is no {} of layer '{}', expected {} by its other fields",
                                 stated->text(), key, layer.name, value));
      }
    }
  }

  Model& model_;
  // A recorded model need not fit into any machine, so its limits are wider.
  int extra_bits_ = model_.recorded ? 10 : 0;
  std::map<std::string, std::size_t> index_of_;
  std::set<std::size_t> owned_;
  std::set<std::string> names_;
  std::int64_t macs_ = 0;         // of the layers so far, of all GEMMs
  std::int64_t activations_ = 0;  // read and moved by the layers so far
};

}  // namespace

void read_layers(const Node& list, Model& model) {
  // A mixture with 60 blocks of 384 experts, at five layers each, has about 115,000.
  constexpr std::size_t kMaxRecordedLayers = 150'000;
  if (model.recorded && list.as_list().size() > kMaxRecordedLayers) {
    list.fail(fmt::format(
        "the model has {} layers, expected at most {}: record it with fewer blocks or time steps",
        list.as_list().size(), kMaxRecordedLayers));
  }
  LayerReader reader(model);
  for (const Node& node : list.as_list()) {
    reader.read(node);
  }
  reader.check_owners(list);
}

}  // namespace mergewise::detail
