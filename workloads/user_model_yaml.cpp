// SPDX-License-Identifier: Apache-2.0
// Writes a user's model file, one line a tensor and a layer.
#include "workloads/loss_work.hpp"
#include "workloads/workload.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

// JSON's spelling of a text is YAML's too, whatever is in it.
std::string quoted(const std::string& text) {
  return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::string list_of(const std::vector<std::int64_t>& sizes) {
  return fmt::format("[{}]", fmt::join(sizes, ", "));
}

std::string names_of(const Model& model, const std::vector<std::size_t>& tensors) {
  std::string names;
  for (const std::size_t index : tensors) {
    names += (names.empty() ? "" : ", ") + quoted(model.tensors[index].name);
  }
  return "[" + names + "]";
}

std::string head(const UserModel& user_model) {
  const Workload& workload = user_model.workload;
  std::string text = fmt::format("schema: mergewise/model/1\nname: {}\nbatch: {}\n",
                                 quoted(workload.name), workload.batch);
  text += fmt::format("times: {}\nsource: {}\nforward_ns: {}\n", name_of(workload.times),
                      quoted(workload.times_from), workload.forward_ns);
  if (workload.measured_on_cpu) text += "measured_on_cpu: true\n";
  if (workload.find_unused_parameters) text += "find_unused_parameters: true\n";
  if (workload.includes_slowdown) text += "includes_slowdown: true\n";
  if (workload.grad_dtype != DType::kFloat32) {
    text += fmt::format("grad_dtype: {}\n", name_of(workload.grad_dtype));
  }
  return text;
}

std::string tensor_line(const WorkloadTensor& tensor) {
  return fmt::format(
      "  - {{name: {}, layer: {}, shape: {}, forward_ns: {}, backward_ns: {}{}{}}}\n",
      quoted(tensor.name), quoted(tensor.layer), list_of(tensor.shape), tensor.forward_ns,
      tensor.backward_ns,
      tensor.registered ? fmt::format(", registered: {}", *tensor.registered) : "",
      tensor.unused ? ", unused: true" : "");
}

std::string product_text(const Gemm& gemm) {
  std::string text = fmt::format("{{m: {}, n: {}, k: {}", gemm.m, gemm.n, gemm.k);
  if (gemm.count != 1) text += fmt::format(", count: {}", gemm.count);
  if (gemm.batch_in_count) text += ", batch_in_count: true";
  return text + "}";
}

std::string convolution_text(const Convolution& shape, bool transposed) {
  const auto image = transposed ? Convolution::Pair{shape.output(0), shape.output(1)} : shape.image;
  return fmt::format(
      "{{input: [{}, {}], kernel: [{}], stride: [{}], padding: [{}], dilation: [{}], groups: "
      "{}{}}}",
      transposed ? shape.out_channels : shape.in_channels, fmt::join(image, ", "),
      fmt::join(shape.kernel, ", "), fmt::join(shape.stride, ", "), fmt::join(shape.padding, ", "),
      fmt::join(shape.dilation, ", "), shape.groups, transposed ? ", transposed: true" : "");
}

std::string layer_line(const Model& model, const Layer& layer) {
  std::string text =
      fmt::format("  - {{name: {}, kind: {}", quoted(layer.name), name_of(layer.kind));
  if (!layer.tensors.empty()) text += ", tensors: " + names_of(model, layer.tensors);
  if (!layer.shared.empty()) text += ", shared: " + names_of(model, layer.shared);
  text += fmt::format(", output: {}, inputs: {}, activations: {}", list_of(layer.output),
                      layer.inputs, layer.activations);
  if (!layer.gemms.empty()) {
    std::string products;
    for (const Gemm& gemm : layer.gemms) {
      products += (products.empty() ? "" : ", ") + product_text(gemm);
    }
    text += ", products: [" + products + "]";
  }
  if (layer.convolution)
    text += ", convolution: " + convolution_text(*layer.convolution, layer.transposed);
  if (layer.axes > 2) text += fmt::format(", axes: {}", layer.axes);
  if (layer.weights) text += fmt::format(", weights: {}", *layer.weights);
  if (!layer.batched) text += ", batched: false";
  if (layer.frozen) text += ", frozen: true";
  if (layer.first) text += ", first: true";
  return text + fmt::format(", macs: {}, parameter_bytes: {}, activation_bytes: {}}}\n", layer.macs,
                            4 * model.parameters(layer), 4 * layer.outputs());
}

}  // namespace

std::string user_model_yaml(const UserModel& user_model) {
  const Model& model = user_model.model;
  std::string text = head(user_model);
  text += "\n# In the order in which the gradients become ready.\ntensors:\n";
  for (const WorkloadTensor& tensor : user_model.workload.tensors) text += tensor_line(tensor);
  if (model.layers.empty()) return text;
  text += fmt::format("\n# One sample: {} multiply-accumulates, {} parameters.\ninput_shape: {}\n",
                      model.total_macs(), model.total_parameters(), list_of(model.input_shape));
  text += "\n# In forward order.\nlayers:\n";
  for (const Layer& layer : model.layers) text += layer_line(model, layer);
  if (const auto loss = loss_layer(model)) text += layer_line(model, *loss);
  return text;
}

}  // namespace mergewise
