// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/steps/event_names.hpp"

#include "bench/core/text.hpp"

#include <algorithm>
#include <initializer_list>

namespace mergewise::detail {
namespace {

bool has_any(std::string_view name, std::initializer_list<std::string_view> parts) {
  return std::ranges::any_of(parts, [&](std::string_view part) { return name.contains(part); });
}

}  // namespace

std::string function_name(std::string_view kernel) {
  constexpr std::string_view kAnonymous = "(anonymous namespace)::";
  if (kernel.starts_with("void ")) kernel.remove_prefix(5);
  std::size_t end = kernel.find_first_of("(<");
  while (end != std::string_view::npos && kernel.substr(end).starts_with(kAnonymous)) {
    end = kernel.find_first_of("(<", end + 1);
  }
  kernel = kernel.substr(0, end);
  if (kernel.ends_with(' ')) kernel.remove_suffix(1);
  return excerpt(kernel, 120);
}

std::string_view foreign_collective(std::string_view function) {
  // Inductor names a compute kernel after all operations around it, which may be collectives.
  if (has_any(function, {"triton_", "gemm", "Gemm", "matmul", "layout", "mall_reduce"})) return "";
  if (has_any(function, {"deep_ep::", "hybrid_ep::", "all_to_all", "alltoall", "all2all",
                         "AllToAll", "allToAll"}))
    return "alltoall";
  if (has_any(function, {"all_gather", "allgather", "AllGather"})) return "allgather";
  if (has_any(function, {"reduce_scatter", "reducescatter", "ReduceScatter"}))
    return "reducescatter";
  if (has_any(function, {"all_reduce", "allreduce", "AllReduce", "cross_device_reduce"}))
    return "allreduce";
  if (has_any(function, {"nvshmem", "rocshmem", "userbuffers", "mscclpp", "symmetric_memory"}))
    return "collective";
  return function == "Memcpy PtoP" ? "peercopy" : "";
}

bool waits_for_device(std::string_view call) {
  return call.ends_with("Synchronize") || call == "hipMemcpyWithStream" || call == "cudaMemcpy" ||
         call == "hipMemcpy" || call.starts_with("cudaMemcpy_v");
}

std::optional<HostLabel> host_label(const TraceEvent& event) {
  constexpr double kLongCallUs = 1000;
  const std::string_view name = event.name;
  const auto unnamed = [](HostActivity activity) { return HostLabel{activity, ""}; };
  if (name.starts_with(kStep) || name.ends_with("DataParallel.forward")) return std::nullopt;
  if (name.starts_with("Optimizer.step#")) return unnamed(HostActivity::kOptimizer);
  if (name.ends_with("(dynamo_timed)")) return unnamed(HostActivity::kCompiler);
  if (event.is_call()) {
    if (has_any(name, {"Malloc", "Alloc", "Free", "MemMap", "MemUnmap", "MemCreate", "MemRelease",
                       "MemSetAccess"}))
      return unnamed(HostActivity::kAllocator);
    if (waits_for_device(name)) return unnamed(HostActivity::kSynchronization);
  }
  const bool annotation = event.category == "user_annotation";
  if (!annotation && event.duration_us < kLongCallUs) return unnamed(HostActivity::kLaunches);
  // A long function of autograd or of a compiler may consist of many short launches.
  const bool call = event.is_call() || name.starts_with("aten::");
  return HostLabel{call ? HostActivity::kLongCall : HostActivity::kAnnotation, excerpt(name)};
}

}  // namespace mergewise::detail
