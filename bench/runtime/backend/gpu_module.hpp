// SPDX-License-Identifier: Apache-2.0
// Loads the GPU backend (lib/mergewise_gpu.so) only when a GPU is requested, so that the binary
// starts without NVIDIA's libraries. The activity recorder is a second module
// (lib/mergewise_cupti.so), because fewer machines have CUPTI.
#pragma once

#include "bench/device/cuda/activity/activity_recorder.hpp"
#include "bench/distributed/control/rank.hpp"
#include "bench/runtime/backend/backend.hpp"

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

namespace mergewise {

struct UsableGpu {
  int number = 0;     ///< CUDA's
  std::string model;  ///< its name and its memory
  std::string uuid;
};

class GpuModule {
 public:
  virtual ~GpuModule() = default;
  /// Returns the GPUs that are not too old. If there is none, it throws
  /// UnsupportedError with the reason ("no GPU can be used: ...").
  [[nodiscard]] virtual std::vector<UsableGpu> devices() const = 0;
  /// Returns why one of the first `gpus` GPUs cannot multiply in a config's `precision`, or an
  /// empty string.
  [[nodiscard]] virtual std::string unsupported_precision(Precision precision, int gpus) const = 0;
  /// Returns which of these settings the NCCL that is loaded is too old for, or an empty string.
  [[nodiscard]] virtual std::string unsupported_setting(const RunConfig::Nccl& nccl) const = 0;
  /// Compares small convolutions on the GPU with this number with the CPU's, in each precision that
  /// it has, and returns what was compared. Throws UnsupportedError if cuDNN is missing or refuses
  /// them, and another Error if it fails or a value is wrong.
  [[nodiscard]] virtual std::string check_convolutions(int gpu) const = 0;
  /// Creates the backend on this rank's GPU. Throws UnsupportedError if there is none.
  [[nodiscard]] virtual std::unique_ptr<Backend> make_backend(const RankIdentity& identity,
                                                              const GpuOptions& options) const = 0;
};

/// The type and name of the GPU module's entry point. Its result lives until the process ends.
using GpuModuleFunction = const GpuModule*();
inline constexpr const char* kGpuModuleFunction = "mergewise_gpu_module";

/// Loads the module, and never unloads it. Throws UnsupportedError ("no GPU can be used: ...") that
/// names the missing file or library.
[[nodiscard]] const GpuModule& load_gpu_module(const std::filesystem::path& file);
/// Loads the GPU module that is installed with this binary.
[[nodiscard]] const GpuModule& load_gpu_module();

/// The type and name of the CUPTI module's entry point. The caller owns the recorder that it
/// returns.
using ActivityModuleFunction = ActivityWatch*(const std::vector<ObservedStream>& streams);
inline constexpr const char* kActivityModuleFunction = "mergewise_watch_activity";
/// Loads the CUPTI module that is installed with this binary, and never returns null. Throws
/// UnsupportedError ("no activity of GPUs can be recorded: ...") if a file or library is missing.
[[nodiscard]] ActivityModuleFunction* load_activity_module();

}  // namespace mergewise
