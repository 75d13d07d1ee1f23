// SPDX-License-Identifier: Apache-2.0
#include "bench/describe/describe.hpp"

#include "bench/core/quantity.hpp"
#include "bench/core/table.hpp"
#include "workloads/activations.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

constexpr Bytes kFloatBytes = 4;

std::string shape_text(const std::vector<std::int64_t>& shape) {
  return fmt::format("[{}]", fmt::join(shape, ", "));
}

Bytes parameter_bytes(const Model& model, const Layer& layer) {
  return kFloatBytes * model.parameters(layer);
}

Bytes activation_bytes(const Layer& layer) { return kFloatBytes * layer.outputs(); }

Bytes total_activation_bytes(const Model& model) {
  return std::ranges::fold_left(model.layers, Bytes{0}, [](Bytes sum, const Layer& layer) {
    return sum + activation_bytes(layer);
  });
}

// Strips the layer's name from a tensor's name, so that "fc.weight" is "weight" in the row of "fc".
std::string short_name(const std::string& tensor, const std::string& layer) {
  const bool inside = tensor.size() > layer.size() + 1 &&
                      tensor.compare(0, layer.size(), layer) == 0 && tensor[layer.size()] == '.';
  return inside ? tensor.substr(layer.size() + 1) : tensor;
}

void add_layer_rows(const Model& model, const Layer& layer,
                    std::vector<std::vector<std::string>>& rows) {
  std::vector<std::string> tensors;
  for (const std::size_t index : layer.tensors) {
    const TensorSpec& tensor = model.tensors[index];
    tensors.push_back(short_name(tensor.name, layer.name) + " " + shape_text(tensor.shape));
  }
  for (const std::size_t index : layer.shared) {
    tensors.push_back("shared: " + model.tensors[index].name);
  }
  rows.push_back({layer.name, name_of(layer.kind), tensors.empty() ? "" : tensors.front(),
                  shape_text(layer.output), fmt::format("{}", layer.macs),
                  fmt::format("{}", parameter_bytes(model, layer)),
                  fmt::format("{}", activation_bytes(layer))});
  for (std::size_t i = 1; i < tensors.size(); ++i) {
    rows.push_back({"", "", tensors[i], "", "", "", ""});
  }
}

// A run of layers whose names begin alike, up to a number, such as "model.layers.7".
struct LayerBlock {
  std::string name;
  std::vector<std::vector<std::string>> rows{};  // The layers' names lack the block's.
};

std::string block_name(const std::string& layer) {
  for (std::size_t dot = layer.find('.'); dot != std::string::npos;
       dot = layer.find('.', dot + 1)) {
    const std::size_t end = std::min(layer.find_first_not_of("0123456789", dot + 1), layer.size());
    if (end > dot + 1) return layer.substr(0, end);
  }
  return "";
}

std::vector<LayerBlock> blocks_of(const Model& model) {
  std::vector<LayerBlock> blocks;
  for (const Layer& layer : model.layers) {
    const std::string name = block_name(layer.name);
    if (blocks.empty() || blocks.back().name != name) blocks.push_back({name});
    auto& rows = blocks.back().rows;
    const std::size_t first = rows.size();
    add_layer_rows(model, layer, rows);
    rows[first][0].erase(0, name.size());
  }
  return blocks;
}

std::string layer_table(const Model& model, bool all) {
  constexpr std::ptrdiff_t kFewestFolded = 8;
  const std::vector<LayerBlock> blocks = blocks_of(model);
  std::vector<std::vector<std::string>> rows;
  std::string folded;
  for (auto block = blocks.begin(); block != blocks.end(); ++block) {
    for (std::vector<std::string> row : block->rows) {
      if (!row[1].empty()) row[0].insert(0, block->name);
      rows.push_back(std::move(row));
    }
    if (all) continue;
    const auto end = std::find_if(
        block, blocks.end(), [&](const LayerBlock& other) { return other.rows != block->rows; });
    if (end - block < kFewestFolded) continue;
    folded +=
        wrapped_line(fmt::format("{} to {} equal {}. The total counts them, and --all shows them.",
                                 block[1].name, end[-1].name, block->name));
    block = end - 1;
  }
  rows.push_back({"total", "", "", "", fmt::format("{}", model.total_macs()),
                  fmt::format("{}", kFloatBytes * model.total_parameters()),
                  fmt::format("{}", total_activation_bytes(model))});
  return format_table(
             {"layer", "kind", "tensors", "output", "MACs", "parameter bytes", "activation bytes"},
             rows, 4) +
         folded;
}

std::string tensor_table(const Workload& workload) {
  std::vector<std::vector<std::string>> rows;
  Nanoseconds ready = 0;
  for (const WorkloadTensor& tensor : workload.tensors) {
    ready += tensor.backward_ns;
    rows.push_back({tensor.name, tensor.layer, shape_text(tensor.shape),
                    fmt::format("{}", tensor.bytes), human_time(tensor.backward_ns),
                    human_time(ready)});
  }
  return format_table({"tensor", "layer", "shape", "bytes", "backward", "ready after"}, rows, 3);
}

nlohmann::json names_of(const Model& model, const std::vector<std::size_t>& tensors) {
  nlohmann::json names = nlohmann::json::array();
  for (const std::size_t index : tensors) names.push_back(model.tensors[index].name);
  return names;
}

nlohmann::json layer_json(const Model& model, const Layer& layer) {
  return {{"name", layer.name},
          {"kind", name_of(layer.kind)},
          {"tensors", names_of(model, layer.tensors)},
          {"shared", names_of(model, layer.shared)},
          {"output", layer.output},
          {"macs", layer.macs},
          {"parameter_bytes", parameter_bytes(model, layer)},
          {"activation_bytes", activation_bytes(layer)}};
}

std::string activations_text(const Model& model, const Workload& workload) {
  if (!workload.compute_dtype)
    return "A model file does not say how much memory its activations need.\n";
  const DType dtype = *workload.compute_dtype;
  const Activations own = activations_of(model, workload.batch, dtype, false);
  const double casting = activations_of(model, workload.batch, dtype, true).total_saved();
  std::string text = fmt::format("Its activations: {} are saved in {}", gib_text(own.total_saved()),
                                 name_of(dtype));
  if (casting > own.total_saved()) text += fmt::format(", or {} under autocast", gib_text(casting));
  if (own.logits > 0) text += fmt::format(". The logits need {}", gib_text(own.logits));
  return wrapped_line(text + ".");
}

nlohmann::json memory_json(const Model& model, const Workload& workload) {
  if (!workload.compute_dtype) return nullptr;
  const Activations own = activations_of(model, workload.batch, *workload.compute_dtype, false);
  return {{"activations_bytes", own.total_saved()}, {"logits_bytes", own.logits}};
}

}  // namespace

std::string describe_table(const UserModel& user_model, bool all) {
  const Model& model = user_model.model;
  const Workload& workload = user_model.workload;
  std::string text = model.name + ": ";
  if (!model.layers.empty()) {
    text += fmt::format("input {}, {} layers, {:.3f} GMAC, ", shape_text(model.input_shape),
                        model.layers.size(), static_cast<double>(model.total_macs()) / 1e9);
  }
  const DType dtype = workload.grad_dtype;
  std::string size = human_bytes(size_of(dtype) * model.total_parameters());
  if (dtype != DType::kFloat32) size += fmt::format(" of {} gradients", name_of(dtype));
  text += fmt::format("{} tensors, {} parameters ({})\n", model.tensors.size(),
                      model.total_parameters(), size);
  text += model.layers.empty()
              ? "Tensors are in the order in which their gradients become ready.\n\n"
              : "Shapes, MACs and bytes are those of one sample; convolutions and linear layers "
                "count as "
                "MACs.\n\n";
  text += model.layers.empty() ? tensor_table(workload) : layer_table(model, all);
  text += "\n" + wrapped_line(fmt::format("A batch of {}: forward {}, backward {} ({}: {}).",
                                          workload.batch, human_time(workload.forward_ns),
                                          human_time(workload.backward_ns()),
                                          name_of(workload.times), workload.times_from));
  text += activations_text(model, workload);
  if (const std::int64_t frozen = model.frozen_parameters(); frozen > 0)
    text += fmt::format("{} parameters are trained, and {} are frozen.\n",
                        model.total_parameters() - model.unused_parameters(), frozen);
  if (const std::int64_t unused = model.unused_parameters(); unused > 0)
    text += fmt::format("{} parameters are trainable, but get no gradient.\n", unused);
  for (const std::string& sentence : workload.assumptions) text += wrapped_line(sentence);
  return text + wrapped_line(fmt::format(
                    "Gradients become ready from {} to {}; `--format json` has the order.",
                    workload.tensors.front().name, workload.tensors.back().name));
}

std::string describe_json(const UserModel& user_model) {
  const Model& model = user_model.model;
  const Workload& workload = user_model.workload;
  nlohmann::json tensors = nlohmann::json::array();
  for (const TensorSpec& tensor : model.tensors) {
    tensors.push_back(
        {{"name", tensor.name}, {"shape", tensor.shape}, {"parameters", tensor.elements()}});
  }
  nlohmann::json layers = nlohmann::json::array();
  for (const Layer& layer : model.layers) layers.push_back(layer_json(model, layer));
  nlohmann::json document = {{"name", model.name},
                             {"input_shape", model.input_shape},
                             {"batch", workload.batch},
                             {"grad_dtype", name_of(workload.grad_dtype)},
                             {"times", name_of(workload.times)},
                             {"times_from", workload.times_from},
                             {"forward_ns", workload.forward_ns},
                             {"backward_ns", workload.backward_ns()},
                             {"total_parameters", model.total_parameters()},
                             {"total_macs", model.total_macs()},
                             {"total_activation_bytes", total_activation_bytes(model)},
                             {"memory", memory_json(model, workload)},
                             {"tensors", tensors},
                             {"ready_order", names_of(model, model.ready_order)},
                             {"layers", layers}};
  if (model.recorded) {
    document["frozen_parameters"] = model.frozen_parameters();
    document["assumptions"] = workload.assumptions;
  }
  return document.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

}  // namespace mergewise
