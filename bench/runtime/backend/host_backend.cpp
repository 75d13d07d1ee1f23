// SPDX-License-Identifier: Apache-2.0
// Implements the CPU backend, which communicates with Gloo.
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/device/host/host_device.hpp"
#include "bench/runtime/backend/backend.hpp"
#include "bench/runtime/backend/connectivity_check.hpp"
#include "bench/runtime/backend/link_speed.hpp"
#include "bench/runtime/collective/gloo/gloo_communicator.hpp"
#include "bench/runtime/collective/slowed_link.hpp"
#include "kernels/compress/host_compressor.hpp"
#include "kernels/compute/gemm_compute.hpp"

#include <nlohmann/json.hpp>

#include <utility>

namespace mergewise {
namespace {

class HostBackend final : public Backend {
 public:
  explicit HostBackend(ComputeMode layers) : runs_gemms_(layers == ComputeMode::kGemm) {}

  [[nodiscard]] Device& device() override { return *device_; }
  void describe(nlohmann::json& environment) const override {
    if (runs_gemms_) environment["blas"] = gemm_library();
  }

  [[nodiscard]] Connection connect(ControlPlane& control, int ranks, const NetworkOptions& network,
                                   const std::optional<HeldNetwork>& held) override {
    const Connectivity connectivity = check_connectivity(
        control, network, network.all_pairs ? all_pairs(ranks) : ring_pairs(ranks));
    std::vector<std::string> failures;
    for (const Finding& failure : connectivity.failures)
      failures.push_back(failure.text + ": " + failure.remedy);
    if (!failures.empty()) throw BackendError(join(failures, ". Also, "));
    Connection connection;
    connection.findings = connectivity.wrong_interfaces;
    connection.network =
        make_gloo_communicator(control, ranks, network, join(connectivity.interfaces, " and "));
    connection.gbps = slowest_link_gbps(control, ranks, connectivity.interfaces);
    if (held && connection.network)
      connection.link = make_emulated_link(*connection.network, host_hold(), *held);
    if (held) connection.gbps = held->gbps;
    return connection;
  }
  [[nodiscard]] std::unique_ptr<Communicator> slow_down(Communicator& inner,
                                                        const LinkWaits& waits) override {
    return make_slowed_link(inner, waits, host_wait());
  }
  [[nodiscard]] Replayer::BucketHook make_bucket_hook(ControlPlane& control) override {
    return [plane = &control](Stream& stream, std::int64_t bucket) {
      as_host(stream).enqueue([plane, bucket] { plane->set_bucket(bucket); });
    };
  }

  [[nodiscard]] std::unique_ptr<Compute> make_real_compute(
      const std::vector<LayerWork>& layers,
      std::vector<std::vector<std::size_t>> backward_layers) override {
    runs_gemms_ = true;
    return make_gemm_compute(layers, std::move(backward_layers));
  }
  void check_memory(const std::vector<LayerWork>& layers, Bytes gradients,
                    int ranks) const override {
    check_gemm_memory(layers, gradients, ranks);
  }
  [[nodiscard]] int compute_threads() const override { return gemm_threads(); }
  [[nodiscard]] std::unique_ptr<Compute> make_simulated_compute(
      std::vector<Nanoseconds> forward_ns, std::vector<Nanoseconds> backward_ns) override {
    return make_timed_compute(std::move(forward_ns), std::move(backward_ns));
  }

  [[nodiscard]] std::unique_ptr<ActivityWatch> watch(Stream& /*compute*/,
                                                     Stream& /*communication*/) override {
    throw UnsupportedError("activity can be recorded only on GPUs");
  }
  [[nodiscard]] std::unique_ptr<StreamCompressor> make_compressor(
      const CompressorSpec& spec) override {
    return make_host_stream_compressor(spec);
  }
  [[nodiscard]] std::unique_ptr<BlockCompressor> make_block_compressor(
      const CompressorSpec& spec) override {
    return make_host_block_compressor(spec);
  }

 private:
  std::unique_ptr<Device> device_ = make_host_device();
  bool runs_gemms_;
};

}  // namespace

std::unique_ptr<Backend> make_host_backend(ComputeMode layers) {
  return std::make_unique<HostBackend>(layers);
}

}  // namespace mergewise
