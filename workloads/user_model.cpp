// SPDX-License-Identifier: Apache-2.0
// Reads a user's own model: a list of tensors with backward times.
#include "bench/config/file_kind.hpp"
#include "bench/config/grad_dtype.hpp"
#include "bench/config/node.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "workloads/backward_layers.hpp"
#include "workloads/model_file.hpp"
#include "workloads/user_model_layers.hpp"
#include "workloads/workload.hpp"

#include <fmt/format.h>

#include <cmath>
#include <map>
#include <utility>

namespace mergewise {
namespace {

constexpr double kForwardTolerance = 1e-3;  // for times that were rounded

Nanoseconds backward_time_of(const Node& node, const WorkloadTensor& tensor) {
  if (!tensor.unused) return detail::time_from(node, "backward");
  if (detail::find_time(node, "backward").value_or(0) > 0)
    node.fail("tensor '" + tensor.name + "' is unused but has a backward time, expected none or 0");
  return 0;
}

WorkloadTensor tensor_from(const Node& node, DType dtype) {
  node.allow_keys({"name", "shape", "bytes", "backward_ns", "backward_us", "backward_ms",
                   "forward_ns", "forward_us", "forward_ms", "layer", "registered", "unused"});
  WorkloadTensor tensor;
  tensor.name = detail::name_from(node.at("name"));
  const auto layer = node.find("layer");
  tensor.layer = layer ? detail::name_from(*layer) : detail::layer_of(tensor.name);
  const auto shape = node.find("shape");
  const auto bytes = node.find("bytes");
  if (shape.has_value() == bytes.has_value()) {
    node.fail("tensor '" + tensor.name + "' needs either shape or bytes, expected exactly one");
  }
  const Bytes element = size_of(dtype);
  if (shape) {
    tensor.shape = detail::shape_from(*shape);
  } else {
    const Bytes size = bytes->as_integer(0, element * detail::kMaxElements);
    if (size % element != 0) {
      bytes->fail(fmt::format("'{}' bytes are no multiple of {}, expected whole {} elements",
                              bytes->text(), element, name_of(dtype)));
    }
    tensor.shape = {size / element};
  }
  tensor.bytes = element * TensorSpec{tensor.name, tensor.shape}.elements();
  if (const auto unused = node.find("unused")) tensor.unused = unused->as_bool();
  tensor.backward_ns = backward_time_of(node, tensor);
  if (const auto place = node.find("registered")) tensor.registered = place->as_integer(0);
  return tensor;
}

// Each time is bounded; their sum must be too.
void check_passes(const Node& root, const Workload& workload) {
  if (workload.forward_ns > detail::kMaxTime || workload.backward_ns() > detail::kMaxTime) {
    root.fail("the tensors' times add up to more than 10^15 ns a pass, expected less");
  }
}

/// Gives each tensor its part of the forward time. If the file has none, the parts follow the
/// backward times, or are equal if those are all zero.
void divide_forward(const Node& root, const std::vector<Node>& nodes, Workload& workload) {
  const Nanoseconds total = detail::time_from(root, "forward");
  Nanoseconds forward = 0;
  std::size_t given = 0;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (const auto time = detail::find_time(nodes[i], "forward")) {
      workload.tensors[i].forward_ns = *time;
      forward += *time;
      ++given;
    } else if (given > 0) {
      nodes[i].fail("tensor '" + workload.tensors[i].name +
                    "' has no forward time, expected one of all tensors or of none");
    }
  }
  if (given > 0) {
    if (given < nodes.size()) {
      nodes.front().fail("tensor '" + workload.tensors.front().name +
                         "' has no forward time, expected one of all tensors or of none");
    }
    if (std::abs(forward - total) > kForwardTolerance * total) {
      root.fail(
          fmt::format("the tensors' forward times add up to {} ns, expected the whole pass's {} ns",
                      forward, total));
    }
    workload.forward_ns = forward;
    return;
  }
  const Nanoseconds backward = workload.backward_ns();
  const auto count = static_cast<double>(workload.tensors.size());
  for (WorkloadTensor& tensor : workload.tensors) {
    tensor.forward_ns = total * (backward > 0 ? tensor.backward_ns / backward : 1 / count);
    workload.forward_ns += tensor.forward_ns;
  }
}

TimesKind times_kind_from(const Node& node) {
  std::vector<std::string> names;
  for (const TimesKind kind : {TimesKind::kMeasured, TimesKind::kModeled, TimesKind::kGiven}) {
    names.emplace_back(name_of(kind));
    if (as_id(node.text()) == names.back()) {
      return kind;
    }
  }
  names.emplace_back("shapes");
  node.fail(unknown_name("kind of times", node.as_string(), names));
}

bool names_a_cpu(const std::string& source) {
  return source.contains(", cpu (") || source.contains(", CPU, ");
}

void read_head(const Node& root, const std::filesystem::path& file, Workload& workload) {
  reject_other_kind(root, "model");
  if (const auto times = root.find("times"); times && as_id(times->text()) == "shapes")
    times->fail("this model has shapes and no times: save it as a file, and give that to --model");
  root.allow_keys(detail::with_shape_keys(
      {"schema", "name", "batch", "times", "source", "forward_ns", "forward_us", "forward_ms",
       "tensors", "input_shape", "layers", "grad_dtype", "includes_slowdown", "measured_on_cpu",
       "find_unused_parameters"}));
  detail::check_model_schema(root);
  if (const auto times = root.find("times")) {
    workload.times = times_kind_from(*times);
  }
  for (const std::string& key : detail::with_shape_keys()) {
    if (const auto node = root.find(key))
      node->fail("`" + key + "` needs `times: shapes`, but this file has times: leave it out");
  }
  workload.name = detail::name_from(root.at("name"));
  if (const auto batch = root.find("batch")) {
    workload.batch = batch->as_integer(1, kMaxBatch);
  }
  if (const auto dtype = root.find("grad_dtype")) workload.grad_dtype = read_grad_dtype(*dtype);
  if (const auto node = root.find("find_unused_parameters"))
    workload.find_unused_parameters = node->as_bool();
  const auto source = root.find("source");
  workload.times_from = source ? detail::name_from(*source) : "file " + file.string();
  // Older imports of traces say this only at the end of their source.
  const auto slowed = root.find("includes_slowdown");
  workload.includes_slowdown =
      slowed ? slowed->as_bool() : workload.times_from.ends_with("with communication beside it");
  // Exports and imports name their device only in the source.
  const auto on_cpu = root.find("measured_on_cpu");
  workload.measured_on_cpu = on_cpu ? on_cpu->as_bool() : names_a_cpu(workload.times_from);
}

void read_tensors(const std::vector<Node>& nodes, Workload& workload) {
  std::map<std::string, std::string> seen;  // name -> where
  Bytes total = 0;
  for (const Node& node : nodes) {
    WorkloadTensor tensor = tensor_from(node, workload.grad_dtype);
    const auto [earlier, is_new] = seen.emplace(tensor.name, node.where());
    if (!is_new) {
      node.at("name").fail("'" + tensor.name + "' is a tensor already (" + earlier->second +
                           "), expected unique names");
    }
    total += tensor.bytes;
    if (total > detail::kMaxTotalBytes) {
      node.fail("the tensors exceed 2^50 bytes here, expected a smaller model");
    }
    if (tensor.unused) workload.find_unused_parameters = true;
    workload.tensors.push_back(std::move(tensor));
  }
}

/// Makes a model of the tensors alone. They are in ready order, since the file has no other.
Model model_of(const Workload& workload) {
  Model model;
  model.name = workload.name;
  for (const WorkloadTensor& tensor : workload.tensors) {
    model.ready_order.push_back(model.tensors.size());
    model.tensors.push_back({tensor.name, tensor.shape, tensor.unused});
  }
  return model;
}

}  // namespace

UserModel load_user_model(const std::filesystem::path& file) {
  const Node root = parse_file(file, kDataLimits);
  UserModel user_model;
  Workload& workload = user_model.workload;
  read_head(root, file, workload);
  const Node tensors = root.at("tensors");
  if (tensors.as_list().empty()) {
    tensors.fail("the model has no tensors, expected at least one");
  }
  read_tensors(tensors.as_list(), workload);
  divide_forward(root, tensors.as_list(), workload);
  check_passes(root, workload);
  user_model.model = model_of(workload);
  detail::require_a_gradient(tensors, user_model.model);
  if (const auto layers = root.find("layers")) {
    user_model.model.input_shape = detail::shape_from(root.at("input_shape"));
    detail::read_layers(*layers, user_model.model);
    workload.layers = layer_work(user_model.model, workload.batch);
    workload.backward_layers = assign_backward_layers(user_model.model);
  } else if (const auto shape = root.find("input_shape")) {
    shape->fail("an input shape without layers, expected both or neither");
  }
  return user_model;
}

}  // namespace mergewise
