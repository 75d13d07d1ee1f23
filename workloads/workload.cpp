// SPDX-License-Identifier: Apache-2.0
// Makes a workload from a model and an accelerator, with times from the roofline model.
#include "workloads/workload.hpp"

#include "bench/config/grad_dtype.hpp"
#include "bench/core/error.hpp"
#include "workloads/backward_layers.hpp"
#include "workloads/roofline.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

struct Scale {
  double factor = 1;
  std::string note;
};

/// Tells the reader of a result how the workload differs from the published run that it is scaled
/// to.
std::string scale_note(const PublishedThroughput& published, const Model& reference,
                       const Model& model, std::int64_t batch) {
  std::string note = fmt::format(", scaled to {} samples/s", published.samples_per_s);
  if (!published.without.empty()) {
    note += " without " + published.without;
  }
  if (reference.input_shape != model.input_shape) {
    note += fmt::format(" at batch {} and inputs of {}", published.batch,
                        fmt::join(reference.input_shape, " x "));
  } else if (published.batch != batch) {
    note += fmt::format(" at batch {}", published.batch);
  }
  return note;
}

/// Returns the factor by which the roofline's times reproduce the published run, with that run's
/// input and batch. The same factor is used for every batch.
Scale scale_to_published(const Model& model, std::int64_t batch, const Accelerator& accelerator) {
  const PublishedThroughput* published = nullptr;
  Model reference;
  std::pair<bool, double> distance;  // another input?, ratio of the batches
  for (const PublishedThroughput& candidate : accelerator.throughput) {
    if (candidate.model != model.name || candidate.compare_only || model.from_config) {
      continue;
    }
    Model built = build_model(candidate.model, candidate.arguments);
    const auto [less, more] = std::minmax(candidate.batch, batch);
    const std::pair own(built.input_shape != model.input_shape,
                        static_cast<double>(more) / static_cast<double>(less));
    if (published == nullptr || own < distance) {
      published = &candidate;
      reference = std::move(built);
      distance = own;
    }
  }
  if (published == nullptr) {
    return {1, ", not scaled"};
  }
  const Nanoseconds iteration =
      1e9 * static_cast<double>(published->batch) / published->samples_per_s;
  return {(iteration - update_time(*published, reference, accelerator)) /
              compute_time(*published, reference, accelerator),
          scale_note(*published, reference, model, batch)};
}

}  // namespace

const Accelerator& in_arithmetic(const Accelerator& device, const Model& model,
                                 const std::string& arithmetic) {
  if (arithmetic.empty() && model.from_config && !device.has_16_bits() && !device.bf16 &&
      device.fp16) {
    return *device.fp16;
  }
  if (arithmetic.empty()) return model.trains_in_bf16 && device.bf16 ? *device.bf16 : device;
  std::vector<std::string> offered;
  for (const Accelerator* variant :
       {&device, device.bf16.get(), device.fp16.get(), device.fp32.get()}) {
    if (variant == nullptr) continue;
    if (variant->arithmetic == arithmetic) return *variant;
    offered.push_back(variant->arithmetic);
  }
  throw InputError(
      fmt::format("model '{}': accelerator '{}' has no {} arithmetic, expected {}: change the "
                  "arithmetic or the accelerator",
                  model.name, device.name, arithmetic, fmt::join(offered, " or ")));
}

const char* name_of(TimesKind kind) {
  switch (kind) {
    case TimesKind::kModeled:
      return "modelled";
    case TimesKind::kMeasured:
      return "measured";
    case TimesKind::kGiven:
      break;
  }
  return "given";
}

void set_grad_dtype(Workload& workload, DType dtype) {
  for (WorkloadTensor& tensor : workload.tensors) {
    tensor.bytes = tensor.bytes / size_of(workload.grad_dtype) * size_of(dtype);
  }
  workload.grad_dtype = dtype;
}

Nanoseconds Workload::backward_ns() const {
  Nanoseconds sum = 0;
  for (const WorkloadTensor& tensor : tensors) {
    sum += tensor.backward_ns;
  }
  return sum;
}

Workload make_workload(const Model& model, std::int64_t batch, const Accelerator& device,
                       const std::string& arithmetic) {
  const Accelerator& accelerator = in_arithmetic(device, model, arithmetic);
  MERGEWISE_CHECK(!model.ready_order.empty() && model.ready_order.size() == model.tensors.size(),
                  model.name + ": a workload needs all tensors in ready order");
  Workload workload;
  workload.name = model.name;
  workload.batch = batch;
  workload.compute_dtype =
      accelerator.arithmetic == "tf32" ? DType::kFloat32 : grad_dtypes().at(accelerator.arithmetic);
  workload.layers = layer_work(model, batch);
  workload.backward_layers = assign_backward_layers(model);
  const LayerTimes times = roofline(model, workload.layers, accelerator);
  const Scale scale = scale_to_published(model, batch, accelerator);
  workload.times = TimesKind::kModeled;
  workload.times_from =
      fmt::format("roofline {} ({}){}", accelerator.name, accelerator.arithmetic, scale.note);

  std::vector<const std::string*> owner(model.tensors.size(), nullptr);
  for (const Layer& layer : model.layers) {
    for (const std::size_t tensor : layer.tensors) {
      owner[tensor] = &layer.name;
    }
  }
  for (std::size_t ready = 0; ready < model.ready_order.size(); ++ready) {
    const std::size_t index = model.ready_order[ready];
    MERGEWISE_CHECK(owner[index] != nullptr, model.tensors[index].name + " has no layer");
    WorkloadTensor tensor;
    tensor.name = model.tensors[index].name;
    tensor.layer = *owner[index];
    tensor.shape = model.tensors[index].shape;
    tensor.registered = static_cast<std::int64_t>(index);
    tensor.bytes = 4 * model.tensors[index].elements();
    for (const std::size_t layer : workload.backward_layers[ready]) {
      tensor.forward_ns += scale.factor * times.forward[layer];
      tensor.backward_ns += scale.factor * times.backward[layer];
    }
    workload.forward_ns += tensor.forward_ns;
    workload.tensors.push_back(std::move(tensor));
  }
  return workload;
}

}  // namespace mergewise
