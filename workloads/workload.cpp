// SPDX-License-Identifier: Apache-2.0
// Makes a workload from a model and an accelerator, with times from the roofline model.
#include "workloads/workload.hpp"

#include "bench/config/grad_dtype.hpp"
#include "bench/core/error.hpp"
#include "workloads/backward_layers.hpp"
#include "workloads/loss_work.hpp"
#include "workloads/model_file.hpp"
#include "workloads/roofline.hpp"
#include "workloads/segments.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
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

/// A published run, applied to a model that may have another input.
struct Reference {
  const PublishedThroughput* published;
  Model built;         ///< with the run's input
  Nanoseconds passes;  ///< the run's step without its optimizer
  double factor;       ///< by which the roofline's times reproduce the run
};

/// Returns the runs of this model by increasing batch. If any has its input, only those count.
std::vector<Reference> references_of(const Model& model, const Accelerator& accelerator) {
  const Accelerator& measured = accelerator.measured_on ? *accelerator.measured_on : accelerator;
  std::vector<Reference> references;
  if (model.recorded) return references;  // Its name is the user's choice.
  for (const PublishedThroughput& run : accelerator.throughput) {
    if (run.model != model.name || run.compare_only || run.outdated || model.from_config) continue;
    Model built = build_model(run.model, run.arguments);
    const Nanoseconds passes = 1e9 * static_cast<double>(run.batch) / run.samples_per_s -
                               update_time(run, built, measured);
    const double factor = passes / compute_time(run, built, measured);
    references.push_back({&run, std::move(built), passes, factor});
  }
  const auto has_other_input = [&](const Reference& reference) {
    return reference.built.input_shape != model.input_shape;
  };
  if (!std::ranges::all_of(references, has_other_input)) std::erase_if(references, has_other_input);
  const auto batch_of = [](const Reference& reference) { return reference.published->batch; };
  std::ranges::stable_sort(references, {}, batch_of);
  const auto repeated = std::ranges::unique(references, {}, batch_of);
  references.erase(repeated.begin(), repeated.end());
  return references;
}

Nanoseconds unscaled_time(const Model& model, std::int64_t batch, const Accelerator& accelerator) {
  PublishedThroughput whole;
  whole.batch = batch;
  return compute_time(whole, model, accelerator);
}

/// Outside the published batches, the nearest run's factor holds. Between two, the time is linear
/// in the roofline's. A run counts as no faster than one with a smaller batch.
Scale scale_to_published(const Model& model, std::int64_t batch, const Accelerator& accelerator,
                         const std::vector<Reference>& references) {
  Scale below{1, ", not scaled"};
  Nanoseconds low = 0;  // the unscaled time at the batch of `below`
  for (const Reference& reference : references) {
    const PublishedThroughput& run = *reference.published;
    const Nanoseconds high = unscaled_time(model, run.batch, accelerator);
    Scale above{std::max(reference.factor, below.factor * low / high),
                scale_note(run, reference.built, model, batch)};
    if (above.factor > reference.factor) above.note += " but no faster than a smaller batch";
    if (run.batch == batch || (run.batch > batch && low == 0)) return above;
    if (run.batch > batch) {
      const Nanoseconds own = unscaled_time(model, batch, accelerator);
      return {std::lerp(below.factor * low, above.factor * high, (own - low) / (high - low)) / own,
              fmt::format("{} and {} at batch {}", below.note, run.samples_per_s, run.batch)};
    }
    below = std::move(above);
    low = high;
  }
  return below;
}

Scale scale_of(const Model& model, std::int64_t batch, const Accelerator& accelerator) {
  const std::vector<Reference> references = references_of(model, accelerator);
  Scale scale = scale_to_published(model, batch, accelerator, references);
  if (!references.empty() && accelerator.measured_on)
    scale.note += " on " + accelerator.measured_on->name;
  const auto gradients = std::ranges::count(model.tensors, false, &TensorSpec::unused);
  Nanoseconds host = accelerator.host_per_tensor_ns * static_cast<double>(gradients);
  // A real host kept up with each published run, so the modeled host needs no longer than that.
  for (const Reference& reference : references) host = std::min(host, reference.passes);
  const double least = host / unscaled_time(model, batch, accelerator);
  return least > scale.factor ? Scale{least, ", limited by the host"} : scale;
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
  const LayerTimes times = roofline(model, batch, workload.layers, accelerator);
  const Scale scale = scale_of(model, batch, accelerator);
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
    WorkloadTensor tensor;
    tensor.name = model.tensors[index].name;
    tensor.unused = model.tensors[index].unused;
    MERGEWISE_CHECK(tensor.unused || owner[index] != nullptr, tensor.name + " has no layer");
    tensor.layer = tensor.unused ? detail::layer_of(tensor.name) : *owner[index];
    tensor.shape = model.tensors[index].shape;
    tensor.registered = static_cast<std::int64_t>(index);
    tensor.bytes = 4 * model.tensors[index].elements();
    for (const std::size_t layer : workload.backward_layers[ready]) {
      tensor.forward_ns += scale.factor * times.forward[layer];
      tensor.backward_ns += scale.factor * times.backward[layer];
    }
    const std::vector<std::size_t>& layers = workload.backward_layers[ready];
    tensor.recomputed = layers.empty() || model.layers[layers.back()].recomputed;
    workload.forward_ns += tensor.forward_ns;
    workload.tensors.push_back(std::move(tensor));
  }
  if (model.recorded) {
    workload.segments = timed_segments(model.recorded->runs, model.layers, times);
    workload.find_unused_parameters = model.recorded->skips_parameters;
    workload.assumptions = model.recorded->assumptions;
    set_grad_dtype(workload, model.recorded->grad_dtype);
  }
  add_loss_work(workload, model);
  return workload;
}

}  // namespace mergewise
