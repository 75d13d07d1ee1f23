// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/nccl/nccl_choices.hpp"

#include "bench/runtime/collective/nccl/profiler_plugin.hpp"

#include <dlfcn.h>

#include <cstdint>
#include <cstdlib>
#include <mutex>
#include <set>
#include <tuple>

namespace mergewise {
namespace {

// NCCL's strings live as long as the library, so only pointers are copied during a launch.
struct Choice {
  int ranks;
  const char* collective;
  std::size_t count;
  const char* type;
  const char* algorithm;
  const char* protocol;
  int channels;
  friend bool operator<(const Choice& a, const Choice& b) {
    const auto key = [](const Choice& choice) {
      return std::tie(choice.ranks, choice.collective, choice.count, choice.type, choice.algorithm,
                      choice.protocol, choice.channels);
    };
    return key(a) < key(b);
  }
};

// NCCL finds the plug-in by its symbol and passes no user pointer, so this state is global.
struct Choices {
  std::mutex mutex;
  std::set<int> ranks;  // communicator sizes, whose addresses are the callbacks' contexts
  std::set<Choice> all;
};
Choices& choices() {
  static Choices found;
  return found;
}

ncclResult_t begin(void** context, std::uint64_t /*communicator*/, int* wanted, const char*,
                   int /*nodes*/, int ranks, int /*rank*/, NcclLog*) {
  *wanted = kNcclCollectiveEvent;
  const std::lock_guard lock(choices().mutex);
  *context = const_cast<int*>(&*choices().ranks.insert(ranks).first);
  return ncclSuccess;
}

ncclResult_t note(void* context, void** event, const NcclEvent* told) {
  *event = nullptr;  // its end is of no interest
  if (told->kind != kNcclCollectiveEvent) return ncclSuccess;
  const NcclEvent::Collective& collective = told->collective;
  const std::lock_guard lock(choices().mutex);
  choices().all.insert({*static_cast<const int*>(context), collective.function, collective.count,
                        collective.type, collective.algorithm, collective.protocol,
                        collective.channels});
  return ncclSuccess;
}

ncclResult_t ignore_event(void* /*event*/) { return ncclSuccess; }
ncclResult_t ignore_state(void* /*event*/, int /*state*/, void* /*arguments*/) {
  return ncclSuccess;
}

}  // namespace
}  // namespace mergewise

// NCCL looks for it by this name. NOLINTNEXTLINE(readability-identifier-naming)
extern "C" [[gnu::visibility("default")]] const mergewise::NcclProfilerPlugin ncclProfiler_v5{
    "mergewise",
    &mergewise::begin,
    &mergewise::note,
    &mergewise::ignore_event,
    &mergewise::ignore_state,
    &mergewise::ignore_event};

namespace mergewise {

bool record_nccl_choices() {
  Dl_info here{};
  if (std::getenv(kNcclProfilerVariable) != nullptr || dladdr(&ncclProfiler_v5, &here) == 0) {
    return false;
  }
  return setenv(kNcclProfilerVariable, here.dli_fname, 1) == 0;
}

std::vector<NcclChoice> nccl_choices() {
  std::vector<NcclChoice> result;
  const std::lock_guard lock(choices().mutex);
  for (const Choice& choice : choices().all) {
    result.push_back({choice.ranks, choice.collective, choice.count, choice.type, choice.algorithm,
                      choice.protocol, choice.channels});
  }
  return result;
}

}  // namespace mergewise
