// SPDX-License-Identifier: Apache-2.0
// Defines a workload, which is a model with a batch size and layer times, and the accelerators from
// which those times are estimated. The planners and the replay start from a workload.
#pragma once

#include "bench/core/dtype.hpp"
#include "bench/core/segment.hpp"
#include "bench/core/units.hpp"
#include "workloads/layer_work.hpp"
#include "workloads/model.hpp"

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// The published throughput of a training run on a single device.
struct PublishedThroughput {
  std::string model;
  double samples_per_s = 0;  ///< whole iterations: forward, backward and the optimizer's update
  ModelArguments arguments;  ///< the input it had, where that is not the model's default
  std::int64_t batch = 32;
  std::string without{};      ///< name prefix of the layers that the run left out, or ""
  bool compare_only = false;  ///< from a similar device, so no times are scaled to it
  double update_passes = 0;   ///< optimizer's memory traffic, in multiples of the parameters
  std::string source{};       ///< where, with which software, when
  bool outdated = false;  ///< far slower than today's software, so only `reproduce` scales to it
};

/// The fractions of the device's peak rates that a kind of layer achieves. A fraction exceeds 1
/// only where a library needs fewer multiplications than are counted here, as with Winograd
/// convolutions.
struct AchievedFractions {
  double flops = 1;
  double bandwidth = 1;
  /// `bandwidth` was stated for 32 bits, where it includes the eager traffic of that arithmetic.
  bool is_of_32_bits = false;
};
/// Returns the keys of Accelerator::achieved, which are the names of the layer kinds and
/// "conv_square". That one means 3x3 and 5x5 convolutions with stride 1, and "conv" means the
/// others.
[[nodiscard]] const std::vector<std::string>& achieved_kind_names();

/// A GPU as its data sheet and published training runs describe it. It is read from
/// configs/accelerators/*.yaml.
struct Accelerator {
  std::string name;  ///< "v100"
  std::string description;
  std::string arithmetic;  ///< of the products: "fp32", "tf32" of fp32 tensors; "bf16", "fp16"
  double peak_flops = 0;   ///< FLOP/s of the stated arithmetic
  double memory_bytes_per_s = 0;
  double flops_fraction = 0;      ///< achieved part of the peak for GEMMs, 0..1 ...
  double bandwidth_fraction = 0;  ///< ... and of the memory bandwidth, where `achieved` has none
  double compression_bandwidth_fraction = 0;  ///< the same for our compression kernels
  Nanoseconds layer_overhead_ns = 0;  ///< added to each pass of a layer: its kernels' launches
  std::vector<PublishedThroughput> throughput;          ///< layer times are scaled to meet one
  std::map<std::string, AchievedFractions> achieved{};  ///< by achieved_kind_names()
  std::shared_ptr<const Accelerator> bf16{};  ///< the same device in bf16, where it has both
  std::shared_ptr<const Accelerator> fp16{};  ///< in fp16, which has bf16's rates by default
  std::shared_ptr<const Accelerator> fp32{};  ///< in fp32, if its own arithmetic is another
  /// The usual rate between two such GPUs in one node, in Gbit/s. It is 0 if it is not known.
  double node_gbps = 0;
  double network_gbps = 0;  ///< the same for one GPU's share of its node's network
  std::optional<Bytes> memory_bytes{};
  /// Both passes together take at least this for each tensor, since the host launches their
  /// kernels.
  Nanoseconds host_per_tensor_ns = 0;
  std::vector<std::string> names{};  ///< as nvidia-smi prints them
  bool fitted = true;                ///< false if the file says that its fractions are only assumed
  /// The base on which `throughput` was measured, or null if that is this device.
  std::shared_ptr<const Accelerator> measured_on{};
  std::string node_link{};  ///< that link's kind: "nvlink", "pcie", "host", or "" if the rate tells
  double pcie_gbps = 0;     ///< the rate of a variant without NVLink; 0 if it is not known

  [[nodiscard]] bool has_16_bits() const { return arithmetic == "bf16" || arithmetic == "fp16"; }
};
/// Returns `device`, or the variant of it that computes in `arithmetic`. If that is "",
/// Model::trains_in_bf16 decides. Throws InputError for an arithmetic that the device lacks.
[[nodiscard]] const Accelerator& in_arithmetic(const Accelerator& device, const Model& model,
                                               const std::string& arithmetic);
/// Returns the id of the GPU that has this id or name, such as "NVIDIA GeForce RTX 4090". Case,
/// separators and the brand do not matter. A path or an unknown name is returned as it is.
[[nodiscard]] std::string accelerator_id(const std::string& name,
                                         const std::filesystem::path& directory);
/// Loads such a GPU from the accelerator directory, or a path ending in .yaml. Throws InputError
/// with file, line and column, or with the ids that exist.
[[nodiscard]] Accelerator load_accelerator(const std::string& id,
                                           const std::filesystem::path& directory);
[[nodiscard]] std::vector<std::string> accelerator_ids(const std::filesystem::path& directory);

/// A gradient tensor of a workload; its bytes are of the workload's `grad_dtype`.
struct WorkloadTensor {
  std::string name;
  std::string layer;
  std::vector<std::int64_t> shape;
  Bytes bytes = 0;
  Nanoseconds forward_ns = 0;   ///< forward time of the layers that count in backward_ns
  Nanoseconds backward_ns = 0;  ///< backward work that ends with this tensor ready
  /// Its place in the order in which the model defines its parameters, where that is known.
  std::optional<std::int64_t> registered{};
  bool recomputed = true;  ///< whether a checkpoint repeats `forward_ns`
  bool unused = false;     ///< It is trainable but gets no gradient, so DDP sends zeros for it.
};

/// Where layer times come from.
enum class TimesKind {
  kModeled,   ///< a roofline of the shapes
  kMeasured,  ///< a trace of a real training, or our own replay
  kGiven      ///< a user's file that does not say
};
[[nodiscard]] const char* name_of(TimesKind kind);  ///< "modelled", "measured", "given"

struct Workload {
  std::string name;  ///< "resnet50"
  std::int64_t batch = 1;
  TimesKind times = TimesKind::kGiven;
  std::string
      times_from;  ///< "roofline v100 (fp32), scaled to 253.1 samples/s", "file ...": for reports
  Nanoseconds forward_ns = 0;           ///< F, of the whole forward pass
  std::vector<WorkloadTensor> tensors;  ///< in ready order, at least one
  /// The work of every layer in forward order, for replays with real GEMMs. It is empty for a model
  /// that has only times.
  std::vector<LayerWork> layers;
  /// For each tensor in ready order, the indices of the layers that run backward just before it
  /// becomes ready, in backward order.
  std::vector<std::vector<std::size_t>> backward_layers;
  DType grad_dtype = DType::kFloat32;    ///< does not affect `layers`
  std::optional<DType> compute_dtype{};  ///< the tensors' type, where times are modeled
  bool includes_slowdown = false;        ///< The times were measured during communication.
  bool measured_on_cpu = false;
  std::vector<ModelSegment> segments{};           ///< of a recorded model, one for each of its runs
  std::vector<std::string> assumptions{};         ///< of a recorded model, as sentences
  bool find_unused_parameters = false;            ///< Some trainable parameters get no gradient.
  [[nodiscard]] Nanoseconds backward_ns() const;  ///< of the whole backward pass
};

/// Changes the type of the gradients. Their sizes in bytes change, and the times do not.
void set_grad_dtype(Workload& workload, DType dtype);

/// Estimates the layer times with a roofline model. A layer takes overhead + max(flops / achieved
/// flops, bytes / achieved bandwidth), at the rates that its kind of layer achieves.
/// If the accelerator lists a published training run of this model, all times are scaled by the
/// factor that reproduces that run's throughput, with its input, batch, layers and optimizer step.
/// The same factor applies to other inputs and batches, and `times_from` says what differs. Among
/// several runs, those with this model's input are preferred. Between their batches the time is
/// interpolated, and it never falls as the batch grows. It is at least what the host needs.
/// A layer's backward time belongs to the first of its tensors to become ready, and its other
/// tensors get 0. A layer without tensors adds to the next tensor that becomes ready, or to the
/// last one. The tensors' forward times add up to `forward_ns`.
/// Without `arithmetic`, Model::trains_in_bf16 decides. Throws InputError for a batch outside 1 to
/// 2^20, and for an arithmetic that the accelerator does not have.
[[nodiscard]] Workload make_workload(const Model& model, std::int64_t batch,
                                     const Accelerator& device, const std::string& arithmetic = "");

/// Returns the samples per second that the unscaled roofline model predicts for a published
/// training run, with that run's input, batch, layers and optimizer step.
[[nodiscard]] double modeled_throughput(const PublishedThroughput& published,
                                        const Accelerator& accelerator);

/// A model from a file. Where the file has no layers, `model` has none either, and its tensors
/// are in ready order.
struct UserModel {
  Model model;
  Workload workload;
};

/// A user's own model: YAML (or JSON) with the keys
///   schema: mergewise/model/1, name, batch (1), times (measured | modelled), source (a text: who
///   measured what), forward_ns | forward_us | forward_ms, grad_dtype (fp32),
///   tensors, in ready order: [{name, shape | bytes, backward_ns | _us | _ms, forward_ns | ..,
///     layer, unused}]; without `layer` the name up to its last dot. Without forward times of the
///     tensors, which all or none must have, the whole is divided among them as the backward time
///     is.
///   input_shape and layers (both or neither; one sample), in forward order: [{name, kind, tensors,
///     shared, output, inputs, activations, products: [{m, n, k, count, batch_in_count}], first,
///     convolution: {input, kernel, stride, padding, dilation, groups},
///     macs, parameter_bytes, activation_bytes}]: the fields of Layer, for real GEMMs. The last
///     three are rejected if they do not follow from the others.
/// Throws InputError with file, line, column.
[[nodiscard]] UserModel load_user_model(const std::filesystem::path& file);

/// The YAML that load_user_model() reads back into the same model and times.
[[nodiscard]] std::string user_model_yaml(const UserModel& user_model);

struct GpuMatch {
  std::string id;        ///< the given name if no built-in GPU matches
  bool variant = false;  ///< The name only contains the id, as "RTX 3090 Ti" does.
  bool pcie = false;     ///< The name is that of a card without NVLink to all its peers.
};

/// Finds the built-in GPU for an id, or for a name as nvidia-smi prints it.
[[nodiscard]] GpuMatch match_gpu(const std::string& name, const std::filesystem::path& directory);

}  // namespace mergewise
