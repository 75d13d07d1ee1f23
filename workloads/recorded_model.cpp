// SPDX-License-Identifier: Apache-2.0
#include "workloads/recorded_model.hpp"

#include "bench/config/grad_dtype.hpp"
#include "bench/core/error.hpp"
#include "workloads/model_file.hpp"
#include "workloads/segments.hpp"
#include "workloads/user_model_layers.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>

namespace mergewise {
namespace {

std::vector<Node> optional_list(const Node& map, const char* key) {
  const auto list = map.find(key);
  return list ? list->as_list() : std::vector<Node>();
}

bool optional_flag(const Node& map, const char* key) {
  const auto flag = map.find(key);
  return flag && flag->as_bool();
}

// Checks the trained and the frozen tensors together.
class WeightReader {
 public:
  TensorSpec read(const Node& node) {
    TensorSpec tensor{detail::name_from(node.at("name")), detail::shape_from(node.at("shape"))};
    tensor.unused = optional_flag(node, "unused");
    if (!names_.insert(tensor.name).second)
      node.at("name").fail("'" + tensor.name + "' is a tensor already, expected unique names");
    bytes_ += 4 * tensor.elements();
    if (bytes_ > detail::kMaxTotalBytes)
      node.fail("the tensors exceed 2^50 bytes here, expected a smaller model");
    return tensor;
  }

 private:
  std::set<std::string> names_;
  Bytes bytes_ = 0;
};

// The file has them in ready order, and the model in the order of their definition.
void read_gradients(const Node& list, WeightReader& reader, Model& model) {
  const std::vector<Node>& nodes = list.as_list();
  if (nodes.empty()) list.fail("the model has no tensors, expected at least one");
  std::multimap<std::int64_t, std::size_t> defined;
  for (std::size_t ready = 0; ready < nodes.size(); ++ready)
    defined.emplace(nodes[ready].at("registered").as_integer(0), ready);
  model.ready_order.resize(nodes.size());
  for (const auto& [place, ready] : defined) {
    model.ready_order[ready] = model.tensors.size();
    nodes[ready].allow_keys({"name", "shape", "registered", "unused"});
    model.tensors.push_back(reader.read(nodes[ready]));
  }
  detail::require_a_gradient(list, model);
}

// Only the files of earlier builds have the other keys.
bool skips_parameters(const Node& traits) {
  traits.allow_keys({"unused_parameters", "layer_drop", "scalar_parameters", "batch_norms",
                     "fp32_norms", "weights_outside_forward", "needs_fp32_weights"});
  const bool drops_layers = optional_flag(traits, "layer_drop");
  return !optional_list(traits, "unused_parameters").empty() || drops_layers;
}

RecordedShapes read_recording(const ShapesFile& file) {
  const Node& root = file.root;
  RecordedShapes recorded;
  recorded.batch = file.batch;
  recorded.fixed_batch = optional_flag(root, "fixed_batch");
  recorded.checkpointing = optional_flag(root, "checkpointing");
  if (const auto length = root.find("sequence_length"))
    recorded.sequence_length = length->as_integer(1, detail::kMaxElements);
  if (const auto dtype = root.find("grad_dtype")) recorded.grad_dtype = read_grad_dtype(*dtype);
  for (const Node& sentence : optional_list(root, "assumptions"))
    recorded.assumptions.push_back(detail::name_from(sentence));
  if (const auto traits = root.find("traits"))
    recorded.skips_parameters = skips_parameters(*traits);
  return recorded;
}

std::vector<LayerRun> read_layer_runs(const Node& root, WeightReader& reader, Model& model) {
  std::set<std::string> blocks;
  for (const Node& block : optional_list(root, "blocks")) blocks.insert(detail::name_from(block));
  std::vector<FrozenTensor> frozen;
  for (const Node& node : optional_list(root, "frozen_tensors")) {
    node.allow_keys({"name", "shape", "quantizable"});
    frozen.push_back({reader.read(node), optional_flag(node, "quantizable")});
  }
  return find_layer_runs(model, std::move(blocks), frozen);
}

// The files of earlier builds list the unused parameters among the frozen ones.
void note_unused_tensors(const Node& root, const Model& model, RecordedShapes& recorded) {
  const auto traits = root.find("traits");
  if (std::ranges::any_of(model.tensors, &TensorSpec::unused)) {
    recorded.skips_parameters = true;
  } else if (traits && !optional_list(*traits, "unused_parameters").empty()) {
    recorded.assumptions.emplace_back(
        "This file leaves the unused parameters out of DDP's buckets, so its plans hold only "
        "after you freeze them. Otherwise export the model again.");
  }
}

// These are the names of Transformers. A tied weight is listed once, under the embedding's name.
bool adapts_tied_weight(const Node& root, const Model& model) {
  const auto is_in = [](const std::string& name, const char* module) {
    return name.contains(module);
  };
  const std::vector<Node> frozen = optional_list(root, "frozen_tensors");
  return !frozen.empty() && std::ranges::none_of(frozen, [&](const Node& node) {
    return is_in(node.at("name").text(), "lm_head.");
  }) && std::ranges::any_of(model.tensors, [&](const TensorSpec& tensor) {
    return is_in(tensor.name, "lm_head.") || is_in(tensor.name, "embed_tokens.") ||
           is_in(tensor.name, ".wte.");
  });
}

void check_recorded_input(const Model& model, const ModelArguments& arguments) {
  const std::vector<std::int64_t>& input = model.input_shape;
  const auto check = [&](const char* what, std::int64_t asked, std::int64_t own) {
    if (asked == 0 || asked == own) return;
    throw InputError(
        fmt::format("model '{}' was recorded with {}, so it cannot have {} of {}: leave that out, "
                    "or record such inputs with `mergewise export --shapes`",
                    model.name,
                    own > 0 ? fmt::format("{} of {}", what, own)
                            : fmt::format("inputs of [{}]", fmt::join(input, ", ")),
                    what, asked));
  };
  check("a sequence length", arguments.sequence_length, model.sequence_length());
  check("an image size", arguments.image_size,
        input.size() == 3 && input[1] == input[2] ? input[2] : 0);
}

}  // namespace

Model recorded_model(const ShapesFile& file, const ModelArguments& arguments) {
  const Node& root = file.root;
  detail::check_model_schema(root);
  root.allow_keys(detail::with_shape_keys({"schema", "times", "name", "batch", "source",
                                           "input_shape", "grad_dtype", "tensors", "layers"}));
  Model model;
  RecordedShapes& recorded = model.recorded.emplace(read_recording(file));
  model.name = detail::name_from(root.at("name"));
  model.input_shape = detail::shape_from(root.at("input_shape"));
  model.from_config = root.find("library") || recorded.grad_dtype != DType::kFloat32;
  model.trains_in_bf16 = model.from_config;
  if (const auto name = root.find("architecture")) model.architecture = detail::name_from(*name);
  if (const auto logits = root.find("logits"))
    model.logits = logits->as_integer(0, detail::kMaxElements);
  model.fp32_loss = optional_flag(root, "fp32_loss");
  WeightReader reader;
  read_gradients(root.at("tensors"), reader, model);
  note_unused_tensors(root, model, recorded);
  detail::read_layers(root.at("layers"), model);
  recorded.runs = read_layer_runs(root, reader, model);
  recorded.adapts_tied_weight = adapts_tied_weight(root, model);
  check_recorded_input(model, arguments);
  return model;
}

}  // namespace mergewise
