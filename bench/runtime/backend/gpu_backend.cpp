// SPDX-License-Identifier: Apache-2.0
// Implements the GPU backend with CUDA and NCCL. It is the entry point of mergewise_gpu.so.
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/device/cuda/cuda_device.hpp"
#include "bench/device/cuda/high_priority_stream.hpp"
#include "bench/result/environment.hpp"
#include "bench/result/json_values.hpp"
#include "bench/result/untimed.hpp"
#include "bench/runtime/backend/cuda_build.hpp"
#include "bench/runtime/backend/end_process.hpp"
#include "bench/runtime/backend/gpu_module.hpp"
#include "bench/runtime/backend/link_speed.hpp"
#include "bench/runtime/backend/nvml.hpp"
#include "bench/runtime/backend/optional_libraries.hpp"
#include "bench/runtime/backend/vendor_libraries.hpp"
#include "bench/runtime/collective/cuda_link/gpu_wait.hpp"
#include "bench/runtime/collective/cuda_link/single_gpu_emulated_link.hpp"
#include "bench/runtime/collective/nccl/nccl_choices.hpp"
#include "bench/runtime/collective/nccl/nccl_communicator.hpp"
#include "bench/runtime/collective/nccl/nccl_transport.hpp"
#include "bench/runtime/collective/nccl_conf.hpp"
#include "kernels/compress/cuda_compressor.hpp"
#include "kernels/compute/cuda/convolution_check.hpp"
#include "kernels/compute/cuda/cuda_compute.hpp"

#include <dlfcn.h>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <utility>

namespace mergewise {
namespace {

// The number of thread blocks for simulated compute.
constexpr int kTimedBlocks = 1;

// A resolved config has no mixed precision.
GemmPrecision precision_of(Precision precision) {
  static const std::map<Precision, GemmPrecision> kOfGemms{
      {Precision::kFp32, GemmPrecision::kFp32},
      {Precision::kTf32, GemmPrecision::kTf32},
      {Precision::kBf16, GemmPrecision::kBf16},
      {Precision::kFp16, GemmPrecision::kFp16}};
  return kOfGemms.at(precision);
}

NcclOptions nccl_options(const RunConfig::Nccl& nccl) {
  NcclOptions options;
  options.min_ctas = nccl.min_ctas;
  options.max_ctas = nccl.max_ctas;
  options.cta_policy = nccl.cta_policy;
  options.register_buffers = nccl.register_buffers;
  options.uneven_shards =
      nccl.merge == MergeMode::kGroupCall ? UnevenShards::kGrouped : nccl.uneven_shards;
  return options;
}

// Sets NCCL_SOCKET_IFNAME, which NCCL reads when it creates its first id. Without the "=", eth1
// would also match eth10. If the user gave a list or a subnet, NCCL gets the interface that the
// ranks agreed on.
void name_interface(const ControlPlane& control, const NetworkOptions& network) {
  const std::string name =
      network.interface.empty() ? network.library_interface : interface_of(control.local_address());
  if (!name.empty()) setenv("NCCL_SOCKET_IFNAME", ("=" + name).c_str(), 0);
}

// Ends the process, because a stuck NCCL call cannot be interrupted, and no thread that waits for
// it can unwind.
[[noreturn]] void leave(ControlPlane& control, const std::string& failure) {
  std::fprintf(stderr, "\nmergewise: %s\n", control.report_failure(failure).message.c_str());
  end_process(ExitCode::kRunFailed);
}

// Returns this module's handle of dlopen().
void* own_module() {
  Dl_info place{};
  dladdr(&kTimedBlocks, &place);
  return dlopen(place.dli_fname, RTLD_LAZY | RTLD_NOLOAD);
}

void* cudnn_library() { return open_cudnn(own_module()); }

CudaDeviceOptions device_options(const RankIdentity& identity, StreamPriority priority) {
  return {.rank = identity.rank,
          .local_rank = identity.local_rank,
          .high_priority_compute = priority == StreamPriority::kHigh,
          .high_priority_communication =
              priority == StreamPriority::kHigh || priority == StreamPriority::kNormal};
}

class GpuBackend final : public Backend {
 public:
  GpuBackend(const RankIdentity& identity, const GpuOptions& options)
      : device_(make_cuda_device(device_options(identity, options.compute.priority))),
        precision_(precision_of(options.compute.precision)),
        convolution_launch_(options.activity || options.is_profiled ? ConvolutionLaunch::kDirect
                                                                    : ConvolutionLaunch::kGraph),
        cudnn_(options.compute.convolutions == ConvolutionMode::kCudnn
                   ? std::make_unique<Cudnn>(*device_, cudnn_library)
                   : nullptr),
        nvml_(open_nvml(own_module()), device_->gpu().uuid),
        nccl_(nccl_options(options.nccl)),
        watch_(options.activity ? load_activity_module() : nullptr),
        records_choices_(record_nccl_choices()) {}

  [[nodiscard]] Device& device() override { return *device_; }
  [[nodiscard]] GpuClocks read_clocks() const override { return nvml_.read(); }
  [[nodiscard]] std::optional<Bytes> used_gpu_memory() const override {
    return device_->used_memory();
  }
  [[nodiscard]] bool is_emulated() const override { return device_->gpu().emulated(); }
  void describe(nlohmann::json& environment) const override {
    const Gpu& gpu = device_->gpu();
    environment["gpu"] = {{"name", gpu.name},
                          {"uuid", gpu.uuid},
                          {"driver", gpu_driver()},
                          {"memory_bytes", gpu.memory},
                          {"multiprocessors", gpu.multiprocessors}};
    if (!device_->computes()) environment["gpu"]["virtual_clock"] = true;
    environment["gpu"]["libraries"] = {
        {"cuda", text_or_null(cuda_build().version)},
        {"cublas", text_or_null(loaded_cublas_version(own_module()))},
        {"cudnn", text_or_null(cudnn_ ? cudnn_->version() : "")},
        {"nccl", text_or_null(loaded_nccl_version(own_module()))}};
    if (records_choices_) environment["settings"].erase(kNcclProfilerVariable);  // nobody set it
    for (const auto& [name, value] : nccl_file_settings()) {
      if (is_setting(name)) environment["settings"].emplace(name, value);
    }
    describe_nccl_transport(environment);
    environment["nccl_choices"] = nlohmann::json::array();
    for (const NcclChoice& choice : nccl_choices()) {
      environment["nccl_choices"].push_back({{"ranks", choice.ranks},
                                             {"collective", choice.collective},
                                             {"count", choice.count},
                                             {"type", choice.type},
                                             {"algorithm", choice.algorithm},
                                             {"protocol", choice.protocol},
                                             {"channels", choice.channels}});
    }
  }

  [[nodiscard]] Connection connect(ControlPlane& control, int ranks, const NetworkOptions& network,
                                   const std::optional<HeldNetwork>& held) override {
    Connection connection;
    if (is_emulated()) connection.flags.add(Flag::kEmulatedGpu);
    if (!device_->computes()) connection.flags.add(Flag::kVirtualClock);
    if (held) connection.gbps = held->gbps;
    if (held && ranks == 1) {
      if (control.rank() == 0)
        connection.link = make_single_gpu_link(*device_, *held, link_blocks());
      return connection;
    }
    name_interface(control, network);
    NcclOptions options = nccl_;
    options.timeout_ns = network.timeout_ns;
    options.on_stuck = [&control](const std::string& failure) { leave(control, failure); };
    options.on_slow_close = [](const std::string& warning) {
      // This runs in a destructor, and fmt::print would throw at a closed pipe.
      std::fprintf(stderr, "Warning: %s; what was measured is not affected\n", warning.c_str());
    };
    connection.network = make_nccl_communicator(control, ranks, *device_, options);
    if (connection.network != nullptr && connection.network->shares_gpu()) {
      connection.flags.add(Flag::kSharedGpu);
    }
    if (held && connection.network)
      connection.link = make_emulated_link(*connection.network, gpu_hold(*device_), *held);
    return connection;
  }
  [[nodiscard]] std::unique_ptr<Communicator> slow_down(Communicator& inner,
                                                        const LinkWaits& waits) override {
    return make_slowed_link(inner, waits, gpu_wait(*device_));
  }
  [[nodiscard]] std::unique_ptr<Stream> make_high_priority_stream() override {
    return create_high_priority_stream(*device_);
  }
  void set_nccl_options(const RunConfig::Nccl& nccl) override { nccl_ = nccl_options(nccl); }
  // There is no hook, because it would be measured with the stream's work. NCCL's errors name the
  // collective instead.
  [[nodiscard]] Replayer::BucketHook make_bucket_hook(ControlPlane& /*control*/) override {
    return {};
  }

  void on_prepared_layer(std::function<void()> call) override {
    on_prepared_layer_ = std::move(call);
  }
  [[nodiscard]] std::unique_ptr<Compute> make_real_compute(
      const std::vector<LayerWork>& layers,
      std::vector<std::vector<std::size_t>> backward_layers) override {
    return make_cuda_gemm_compute(*device_, layers, std::move(backward_layers), precision_,
                                  cudnn_.get(), convolution_launch_, on_prepared_layer_);
  }
  // Each rank has its own GPU and checks only that one, so the number of ranks does not matter.
  void check_memory(const std::vector<LayerWork>& layers, Bytes gradients,
                    int /*ranks*/) const override {
    check_cuda_memory(*device_, layers, gradients, cudnn_ != nullptr, stored_as(precision_));
  }
  [[nodiscard]] int compute_threads() const override { return 0; }
  [[nodiscard]] std::unique_ptr<Compute> make_simulated_compute(
      std::vector<Nanoseconds> forward_ns, std::vector<Nanoseconds> backward_ns) override {
    return make_cuda_timed_compute(*device_, std::move(forward_ns), std::move(backward_ns),
                                   kTimedBlocks);
  }

  [[nodiscard]] std::unique_ptr<StreamCompressor> make_compressor(
      const CompressorSpec& spec) override {
    return make_cuda_stream_compressor(*device_, spec);
  }
  [[nodiscard]] std::unique_ptr<BlockCompressor> make_block_compressor(
      const CompressorSpec& spec) override {
    return make_cuda_block_compressor(*device_, spec);
  }
  [[nodiscard]] std::unique_ptr<ActivityWatch> watch(Stream& compute,
                                                     Stream& communication) override {
    MERGEWISE_CHECK(watch_ != nullptr,
                    "the records of a GPU were not asked for when it was set up");
    device_->make_current();
    return std::unique_ptr<ActivityWatch>(
        watch_({{as_cuda(compute), StreamRole::kCompute},
                {as_cuda(communication), StreamRole::kCommunication}}));
  }

 private:
  [[nodiscard]] std::optional<int> link_blocks() const {
    return nccl_.max_ctas > 0 ? std::optional(nccl_.max_ctas) : std::nullopt;
  }

  std::unique_ptr<CudaDevice> device_;
  const GemmPrecision precision_;
  const ConvolutionLaunch convolution_launch_;
  const std::unique_ptr<Cudnn> cudnn_;  // null if convolutions run as GEMMs
  const Nvml nvml_;
  NcclOptions nccl_;
  ActivityModuleFunction* const watch_;  // null where it is not wanted
  const bool records_choices_;
  std::function<void()> on_prepared_layer_;
};

class NvidiaModule final : public GpuModule {
 public:
  [[nodiscard]] std::vector<UsableGpu> devices() const override {
    const GpuList list = list_gpus();
    if (list.gpus.empty()) {
      reject_rocm();
      throw UnsupportedError("no GPU can be used: " + list.reason);
    }
    std::vector<UsableGpu> usable;
    for (const Gpu& gpu : list.gpus) {
      if (gpu.too_old.empty())
        usable.push_back({gpu.number, gpu.name + ", " + human_bytes(gpu.memory), gpu.uuid});
    }
    if (usable.empty()) throw UnsupportedError("no GPU can be used: " + list.gpus.front().too_old);
    return usable;
  }
  [[nodiscard]] std::string unsupported_precision(Precision precision, int gpus) const override {
    for (const Gpu& gpu : list_gpus().gpus) {
      std::string why = unsupported_by_gpu(gpu, precision_of(precision));
      if (gpu.number < gpus && !why.empty()) return why;
    }
    return "";
  }
  [[nodiscard]] std::string unsupported_setting(const RunConfig::Nccl& nccl) const override {
    return unsupported_by_nccl(nccl_options(nccl));
  }
  [[nodiscard]] std::string check_convolutions(int gpu) const override {
    // Height and width differ in every parameter, so that swapping them fails the check. The
    // numbers of channels suit tensor cores.
    constexpr Convolution kShape{.batch = 2,
                                 .in_channels = 8,
                                 .out_channels = 16,
                                 .image = {9, 7},
                                 .kernel = {3, 5},
                                 .stride = {2, 1},
                                 .padding = {1, 2}};
    const auto device = make_cuda_device({.local_rank = gpu});
    Cudnn cudnn(*device, cudnn_library);
    std::vector<std::string> checked;
    for (const Precision precision :
         {Precision::kFp32, Precision::kTf32, Precision::kFp16, Precision::kBf16}) {
      if (!unsupported_by_gpu(device->gpu(), precision_of(precision)).empty()) continue;
      check_convolution_values(*device, cudnn, kShape, precision_of(precision));
      checked.emplace_back(name_of(precision));
    }
    return fmt::format("cuDNN {} gives the CPU's output and gradients in {}", cudnn.version(),
                       join(checked));
  }

  [[nodiscard]] std::unique_ptr<Backend> make_backend(const RankIdentity& identity,
                                                      const GpuOptions& options) const override {
    record_nccl_transport();
    return std::make_unique<GpuBackend>(identity, options);
  }
};

}  // namespace
}  // namespace mergewise

extern "C" [[gnu::visibility("default")]] const mergewise::GpuModule* mergewise_gpu_module() {
  static const mergewise::NvidiaModule kModule;
  return &kModule;
}
