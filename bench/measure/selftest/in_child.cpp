// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/selftest/in_child.hpp"

#include "bench/core/device_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/measure/selftest/kernel_check.hpp"
#include "bench/measure/selftest/stream_checks.hpp"
#include "bench/runtime/backend/gpu_module.hpp"
#include "bench/runtime/backend/gpu_variables.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

namespace mergewise::selftest {
namespace {

// Sparsifiers split a large bucket into spans. Both sizes give several, and a short last one.
constexpr std::int64_t kElements = 1'000'003;
constexpr std::int64_t kEmulatedElements = 33'347;

std::unique_ptr<Backend> backend_on(int gpu) {
  auto backend = make_backend(DeviceKind::kCuda, {0, 1, gpu, RankSource::kAlone});
  if (!backend->device().computes())
    throw UnsupportedError("a GPU on a virtual clock computes nothing that could be checked");
  return backend;
}

std::string describe_gpus() {
  const std::vector<UsableGpu> gpus = load_gpu_module().devices();
  const auto backend = backend_on(gpus.front().number);
  nlohmann::json facts = environment_of(*backend).at("gpu");
  for (const UsableGpu& gpu : gpus) {
    facts["models"].push_back(gpu.model);
    facts["uuids"].push_back(gpu.uuid);
  }
  facts["all_usable"] = gpus.back().number + 1 == std::ssize(gpus);
  facts["emulated"] = backend->is_emulated();
  return facts.dump();
}

std::string check_streams(Backend& backend) {
  std::string notes;
  if (is_gpu(backend.device().id())) {
    for (const Finding& finding : variable_findings(own_gpu_variables())) {
      if (finding.must_fix) throw VerificationError(finding.text + ": " + finding.remedy);
      notes += "; " + finding.text;
    }
  }
  check_stream_order(backend.device());
  if (backend.is_emulated())
    return "events order two streams; emulated ones cannot run at once" + notes;
  check_stream_concurrency(backend.device());
  return "two streams run at once, and events order them" + notes;
}

std::string check_gpu(const std::string& step, int gpu) {
  if (step == "convolution") return load_gpu_module().check_convolutions(gpu);
  const auto backend = backend_on(gpu);
  if (step == "streams") return check_streams(*backend);
  MERGEWISE_CHECK(step == "kernels", "the self-test has no step " + step);
  const std::int64_t elements = backend->is_emulated() ? kEmulatedElements : kElements;
  check_kernels(*backend, elements);
  return fmt::format("{} compressors give the CPU's bits on tensors of up to {} elements",
                     compressor_ids().size() - 1, elements);
}

// A GPU that cannot run the step must not hide a later one that fails it.
std::string check_all_gpus(const std::string& step) {
  std::string passed;
  std::string skipped;
  for (const UsableGpu& usable : load_gpu_module().devices()) {
    const int gpu = usable.number;
    try {
      passed = check_gpu(step, gpu);
    } catch (const Error& error) {
      const std::string text = fmt::format("GPU {}: {}", gpu, error.what());
      if (error.code() == ExitCode::kRunFailed) throw BackendError(text);
      if (skipped.empty()) skipped = text;
    }
  }
  return skipped.empty() ? kPassedMark + passed : kSkippedMark + skipped;
}

}  // namespace

std::string run_in_child(const std::string& step) {
  if (step == "cpu_streams")
    return kPassedMark + ("on the CPU, " + check_streams(*make_host_backend()));
  if (step != "devices") return check_all_gpus(step);
  try {
    return kPassedMark + describe_gpus();
  } catch (const UnsupportedError& error) {
    return kSkippedMark + std::string(error.what());
  }
}

}  // namespace mergewise::selftest
