// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/resized_workload.hpp"

#include "bench/core/error.hpp"
#include "bench/loaders/resolve_model.hpp"
#include "workloads/loss_work.hpp"

#include <fmt/format.h>

namespace mergewise {

void scale_layer_times(Workload& workload, double factor) {
  workload.forward_ns *= factor;
  for (WorkloadTensor& tensor : workload.tensors) {
    tensor.forward_ns *= factor;
    tensor.backward_ns *= factor;
  }
}

BatchResizer::BatchResizer(const LoadedWorkload& loaded)
    : loaded_(loaded),
      model_(loaded.source.file.empty() ? load_model(loaded.source)
                                        : load_user_model(loaded.source.file).model) {
  if (!model_.recorded || !model_.recorded->fixed_batch) return;
  throw InputError(fmt::format(
      "the layers of workload '{}' hold for one batch only, so `comm_ratio` cannot choose another: "
      "leave it out, or use `compute: {{mode: timed}}`",
      loaded.workload.name));
}

LoadedWorkload BatchResizer::at(std::int64_t batch) const {
  LoadedWorkload resized = loaded_;
  resized.workload.batch = batch;
  resized.workload.layers = layer_work(model_, batch);
  add_loss_work(resized.workload, model_);
  if (resized.source.file.empty()) resized.source.batch = batch;
  return resized;
}

}  // namespace mergewise
