// SPDX-License-Identifier: Apache-2.0
// Defines the backend that a benchmark runs on: a device, and factories for its communicators,
// compute and compressors. The CPU backend is built in. The GPU backend is a module that is loaded
// at run time.
#pragma once

#include "bench/config/resolve_config.hpp"
#include "bench/core/link_waits.hpp"
#include "bench/device/activity.hpp"
#include "bench/device/device.hpp"
#include "bench/distributed/control/control_plane.hpp"
#include "bench/distributed/control/rank.hpp"
#include "bench/result/flags.hpp"
#include "bench/result/gpu_records.hpp"
#include "bench/result/host_records.hpp"
#include "bench/runtime/collective/communicator.hpp"
#include "bench/runtime/collective/emulated_link.hpp"
#include "bench/runtime/replay/replayer.hpp"
#include "kernels/blocks/block_compressor.hpp"
#include "kernels/compress/stream_compressor.hpp"
#include "kernels/compute/compute.hpp"
#include "workloads/layer_work.hpp"

#include <nlohmann/json_fwd.hpp>

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// The communicator of a set of ranks, and what is known about their link.
struct Connection {
  std::unique_ptr<Communicator> network;  ///< null on ranks that take no part
  std::unique_ptr<EmulatedLink> link;     ///< wraps `network`; null without an emulated link
  std::optional<double> gbps;             ///< the slowest link's nominal or emulated speed
  Flags flags{};                          ///< result flags for everything measured over it
  std::vector<Finding> findings{};        ///< hosts whose traffic uses an unintended interface

  /// Returns the communicator to run collectives on, or null on ranks that take no part.
  [[nodiscard]] Communicator* communicator() const {
    return link != nullptr ? &link->communicator() : network.get();
  }
};

/// A backend must outlive everything that it creates. Only one thread may use it.
class Backend {
 public:
  virtual ~Backend() = default;

  [[nodiscard]] virtual Device& device() = 0;
  /// Adds this backend's own details, as far as they are known yet, to a result's environment
  /// record.
  virtual void describe(nlohmann::json& /*environment*/) const {}
  /// Reads the GPU's clocks without waiting for its work. There is no reading on CPUs or without
  /// NVML.
  [[nodiscard]] virtual GpuClocks read_clocks() const { return {}; }
  /// Returns how much of the GPU's memory all processes hold together, and nothing on CPUs.
  [[nodiscard]] virtual std::optional<Bytes> used_gpu_memory() const { return std::nullopt; }

  /// Returns whether the device is one of the emulated GPUs that the tests use.
  [[nodiscard]] virtual bool is_emulated() const { return false; }

  /// Connects the first `ranks` ranks. All ranks of the control plane must call it. With `held`,
  /// the connection gets a link that emulates that network.
  [[nodiscard]] virtual Connection connect(ControlPlane& control, int ranks,
                                           const NetworkOptions& network,
                                           const std::optional<HeldNetwork>& held) = 0;
  /// Returns a communicator whose stream waits after each collective of `inner`.
  [[nodiscard]] virtual std::unique_ptr<Communicator> slow_down(Communicator& inner,
                                                                const LinkWaits& waits) = 0;
  /// Returns a stream whose kernels overtake those of the default priority, or null on a device
  /// without priorities.
  [[nodiscard]] virtual std::unique_ptr<Stream> make_high_priority_stream() { return nullptr; }
  /// Sets NCCL's options for later connections. It does nothing on a backend without NCCL.
  virtual void set_nccl_options(const RunConfig::Nccl& /*nccl*/) {}
  /// Returns a hook that tells the control plane which bucket is in flight, so that failure
  /// messages can name it. The hook may be empty.
  [[nodiscard]] virtual Replayer::BucketHook make_bucket_hook(ControlPlane& control) = 0;

  /// Takes what make_real_compute() calls after each layer whose preparation may take seconds.
  virtual void on_prepared_layer(std::function<void()> /*call*/) {}
  /// Creates compute that runs the layers' real GEMMs and memory-bound operations. `layers` is in
  /// forward order. backward_layers[t] lists the layers whose backward work produces tensor t.
  [[nodiscard]] virtual std::unique_ptr<Compute> make_real_compute(
      const std::vector<LayerWork>& layers,
      std::vector<std::vector<std::size_t>> backward_layers) = 0;
  /// Throws BackendError if memory does not suffice for `ranks` ranks on this host, each with the
  /// buffers of these layers plus `gradients` bytes.
  virtual void check_memory(const std::vector<LayerWork>& layers, Bytes gradients,
                            int ranks) const = 0;
  /// Returns the number of CPU threads that real compute keeps busy on each rank.
  [[nodiscard]] virtual int compute_threads() const = 0;
  /// Creates simulated compute, which waits for the given time of each forward step and each
  /// tensor's backward work.
  [[nodiscard]] virtual std::unique_ptr<Compute> make_simulated_compute(
      std::vector<Nanoseconds> forward_ns, std::vector<Nanoseconds> backward_ns) = 0;

  [[nodiscard]] virtual std::unique_ptr<StreamCompressor> make_compressor(
      const CompressorSpec& spec) = 0;
  /// Creates int8 or int4, which make_compressor() rejects.
  [[nodiscard]] virtual std::unique_ptr<BlockCompressor> make_block_compressor(
      const CompressorSpec& spec) = 0;

  /// Starts recording the device's activity on these streams, which must be idle. Throws
  /// BackendError if recording fails, and UnsupportedError on the CPU.
  [[nodiscard]] virtual std::unique_ptr<ActivityWatch> watch(Stream& compute,
                                                             Stream& communication) = 0;
};

/// The settings of a config that apply only to GPUs.
struct GpuOptions {
  RunConfig::Compute compute{};
  RunConfig::Nccl nccl{};
  bool activity = false;     ///< Backend::watch() will be called
  bool is_profiled = false;  ///< A profiler is expected to record the kernels.
};
[[nodiscard]] GpuOptions gpu_options(const RunConfig& config);

/// With real layers, it describes their library from the start, and else once it has used that.
[[nodiscard]] std::unique_ptr<Backend> make_host_backend(ComputeMode layers = ComputeMode::kTimed);
/// Creates this rank's backend for a `device`. Throws UnsupportedError if that device is
/// not available.
[[nodiscard]] std::unique_ptr<Backend> make_backend(DeviceKind device, const RankIdentity& identity,
                                                    const GpuOptions& gpu = {});

/// Returns a result's environment record, which describes this machine and the backend. It is
/// complete only after the run, because libraries read settings and choose algorithms lazily.
[[nodiscard]] nlohmann::json environment_of(const Backend& backend);

/// Throws UnsupportedError with the reason if this machine has no such device. Call it before
/// starting the ranks, so that the error appears only once.
void check_device(DeviceKind device);
/// Throws InputError for settings or variables that do not suit the config's device, and then
/// UnsupportedError if the device, the precision, a setting of NCCL or the activity recording is
/// not available.
void check_backend(const RunConfig& config);
/// Throws UnsupportedError if the GPUs cannot run real GEMMs in the precision of `--arithmetic`,
/// which the config got from it.
void check_arithmetic_flag(const RunConfig& config);

/// Asks this host's GPUs and NCCL, the latter about these settings. Throws UnsupportedError if no
/// GPU can be used.
[[nodiscard]] GpuFacts gpu_facts(const std::vector<RunConfig::Nccl>& settings);

}  // namespace mergewise
