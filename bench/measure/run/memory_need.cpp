// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/memory_need.hpp"

#include "bench/core/alignment.hpp"
#include "bench/loaders/device_rules.hpp"
#include "bench/measure/calibration/calibrate.hpp"
#include "bench/strategies/dtype_option.hpp"
#include "kernels/compress/host_compressor.hpp"
#include "kernels/compute/convolution_plan.hpp"

#include <algorithm>
#include <set>

namespace mergewise {
namespace {

// The replay's message buffers have room for slightly larger plans.
constexpr double kSlack = 17.0 / 16;

struct GradientSizes {
  double dense = 0;       // the bytes of all gradients
  double floats = 0;      // their bytes in fp32
  double message = 0;     // their bytes after compression
  double bucket = 0;      // the largest bucket's share of them
  double calibrated = 0;  // the sum of all calibrated sizes, as a multiple of them
};

GradientMemory with_means(const GradientSizes& sizes, double calibration, double replay) {
  return {static_cast<Bytes>(2 * sizes.dense + calibration),
          static_cast<Bytes>(2 * sizes.dense + replay)};
}

// A hierarchical exchange receives uncompressed slices, and a flat one compressed shares.
GradientMemory two_round_memory(const GradientSizes& sizes, bool hierarchical) {
  const double slices = hierarchical ? sizes.dense : 0;
  return with_means(sizes, (2 + sizes.calibrated) * sizes.message + slices,
                    kSlack * (sizes.message + sizes.bucket * std::max(slices, sizes.message)));
}

GradientMemory message_memory(const GradientSizes& sizes, const CompressorSpec& spec, int ranks,
                              bool gpu) {
  const auto format = make_host_compressor(spec);
  const double state = static_cast<double>(format->state_floats()) * sizes.floats;
  const double received = format->summed_as() ? 0 : ranks * sizes.message;
  // The scratch memory is proportional to the bucket.
  constexpr std::size_t kSample = std::size_t{1} << 20U;
  double scratch = static_cast<double>(format->scratch_bytes(BucketLayout(0, {kSample}))) /
                   kSample * sizes.floats / 4;
  if (sizes.floats > sizes.dense) scratch += sizes.floats;
  // A GPU's top-k has room for half of the elements and their indices.
  if (gpu && (spec.id == "topk" || spec.id == "dgc")) scratch += sizes.floats;
  // The verification repeats a bucket's work in the CPU's memory.
  const double reference = gpu ? 0 : sizes.floats + state + sizes.message + received;
  return with_means(
      sizes, state + scratch + sizes.message + sizes.calibrated * std::max(received, sizes.message),
      state + kSlack * (sizes.message + received) + sizes.bucket * (scratch + reference));
}

// Each type of weights that differs from the gradients' has a buffer of its own.
Bytes weights_memory(const RunConfig& config, const LoadedWorkload& loaded, Bytes padding) {
  const DType gradients = config.grad_dtype;
  std::set<DType> types;
  const auto dense = config.strategies_by_compressor.find("none");
  const bool has_own = dense != config.strategies_by_compressor.end();
  for (const ChoiceConfig& strategy : has_own ? dense->second : config.strategies) {
    if (strategy.options.contains(detail::kParamDtype))
      types.insert(detail::chosen_dtype(strategy.options, detail::kParamDtype, gradients));
  }
  types.erase(gradients);
  Bytes bytes = 0;
  for (const DType type : types)
    bytes += loaded.total_bytes() / size_of(gradients) * size_of(type) + padding;
  return bytes;
}

GradientMemory one_setting_memory(const RunSettings& settings, const LoadedWorkload& loaded,
                                  const WireFormat& wire, int ranks, Bytes bucket) {
  const Bytes total = loaded.total_bytes();
  // Under NCCL, every tensor may be a bucket that is padded to equal shards.
  const Bytes padding = settings.on_gpus() && ranks > 1 ? std::ssize(loaded.workload.tensors) *
                                                              ranks * Bytes{kCollectiveAlignment}
                                                        : 0;
  if (wire.dense() || total == 0)
    return {total, total + padding + weights_memory(settings.config, loaded, padding)};
  GradientSizes sizes{.dense = static_cast<double>(total)};
  sizes.floats = 4 * sizes.dense / static_cast<double>(wire.element_bytes());
  for (const WorkloadTensor& tensor : loaded.workload.tensors) {
    sizes.message += static_cast<double>(
        wire.wire_bytes(tensor.bytes, 1, tensor.shape.size() == 1 ? tensor.bytes : 0));
    bucket = std::max(bucket, tensor.bytes);
  }
  sizes.bucket = static_cast<double>(bucket) / sizes.dense;
  for (const Bytes bytes : calibration_sizes(total))
    sizes.calibrated += static_cast<double>(bytes) / sizes.dense;
  const bool gpu = settings.on_gpus();
  if (wire.spec().bits == 0) return message_memory(sizes, wire.spec(), ranks, gpu);
  // More than eight GPUs are on several hosts as a rule.
  return two_round_memory(sizes, wire.spec().topology == "hierarchical" ||
                                     (wire.spec().topology != "flat" && gpu && ranks > 8));
}

}  // namespace

GradientMemory gradient_memory(const RunSettings& settings, const LoadedWorkload& loaded,
                               const ChoiceConfig& compressor, int ranks, Bytes bucket) {
  const WireFormat wire(compressor_spec(compressor.id, compressor.options),
                        size_of(settings.config.grad_dtype));
  GradientMemory memory = one_setting_memory(settings, loaded, wire, ranks, bucket);
  if (loaded.costs.all_reduce) memory.calibration = 0;
  const Bytes fusion = settings.copies_buckets ? loaded.total_bytes() : 0;
  memory.replay += fusion;
  // The copies are calibrated between two more buffers, before a sweep has its own.
  memory.replay = std::max(swept_settings(settings.config, ranks) * memory.replay,
                           memory.replay + (loaded.has_copy_costs() ? 0 : 2 * fusion));
  return memory;
}

Bytes layer_memory(const RunSettings& settings, const Workload& workload) {
  const RunConfig& config = settings.config;
  if (!settings.real_compute) return 0;
  if (!settings.on_gpus()) return make_gemm_plan(workload.layers).memory();
  const bool wide =
      config.compute.precision == Precision::kFp32 || config.compute.precision == Precision::kTf32;
  return kCublasWorkspace + make_gpu_plan(workload.layers,
                                          config.compute.convolutions == ConvolutionMode::kCudnn,
                                          wide ? DType::kFloat32 : DType::kBfloat16)
                                .memory();
}

}  // namespace mergewise
