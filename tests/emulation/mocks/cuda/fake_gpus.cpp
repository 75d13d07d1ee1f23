// SPDX-License-Identifier: Apache-2.0
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"

#include "tests/emulation/mocks/cuda/state.hpp"

#include <fmt/format.h>
#include <sys/mman.h>

#include <iterator>
#include <ostream>

namespace mergewise::fake_cuda {

State& state() {
  // A thread that closes a communicator may outlive main().
  static State& state = *new State;
  return state;
}

std::size_t State::used(int gpu) const {
  std::size_t sum = 0;
  for (const auto& [pointer, piece] : memory) {
    if (piece.gpu == gpu && piece.kind != Memory::Kind::kPinned) sum += piece.bytes;
  }
  return sum;
}

int& current_gpu() {
  static thread_local int gpu = 0;
  return gpu;
}

cudaError_t note(Call call) {
  State& all = state();
  const std::lock_guard lock(all.mutex);
  call.gpu = current_gpu();
  if (all.engine) all.engine->charge(call);
  if (all.observer) all.observer(call);
  if (all.noting) all.calls.push_back(std::move(call));
  if (all.gpus == 0) return result(cudaErrorNoDevice);
  if (all.calls_to_failure > 0 && --all.calls_to_failure == 0) {
    all.has_failed = true;
    if (all.fails_on) all.calls_to_failure = 1;
    return result(all.failure);
  }
  return cudaSuccess;
}

bool is_asynchronous() { return state().engine != nullptr; }

cudaError_t enqueue(Call call, cudaStream_t stream, const std::function<cudaError_t()>& work) {
  return enqueue(std::move(call), stream, Job{work});
}

cudaError_t enqueue(Call call, cudaStream_t stream, const Job& job) {
  {
    const std::lock_guard lock(state().mutex);
    const bool valid = exists(stream);
    if (valid && stream != nullptr) call.stream = stream->number;
    if (const cudaError_t error = note(std::move(call)); error != cudaSuccess) return error;
    if (!valid) return result(cudaErrorInvalidResourceHandle);
    if (stream != nullptr && stream->capture != nullptr) {
      capture_node(stream, {job});
      return cudaSuccess;
    }
    if (stream != nullptr && is_asynchronous()) {
      state().engine->submit(*stream, job);
      return cudaSuccess;
    }
  }
  const DeviceAccess access;
  return result(job.work());
}

FakeGpus::FakeGpus(int count) {
  State& all = state();
  const std::lock_guard lock(all.mutex);
  all.gpus = count;
  all.noting = true;
  all.calls.clear();
  all.last_stream = all.last_event = 0;
  fail_call(0);
  existing_ = existing();
}

FakeGpus::~FakeGpus() {
  State& all = state();
  const std::lock_guard lock(all.mutex);
  all.gpus = 1;
  all.noting = false;
  all.calls.clear();
  all.engine = nullptr;
  all.drops_wait = nullptr;
  all.l2_cache = State::kL2Cache;
  fail_call(0);
}

void FakeGpus::defer(StreamOrder order, unsigned seed) {
  const std::lock_guard lock(state().mutex);
  state().engine = make_deferring_engine(order, seed);
}

void FakeGpus::drop_waits(std::function<bool(const Call&)> is_dropped) {
  const std::lock_guard lock(state().mutex);
  state().drops_wait = std::move(is_dropped);
}

std::vector<Call> FakeGpus::calls() const {
  const std::lock_guard lock(state().mutex);
  return state().calls;
}

void FakeGpus::set_l2_cache(int bytes) {
  const std::lock_guard lock(state().mutex);
  state().l2_cache = bytes;
}

void FakeGpus::forget_calls() {
  const std::lock_guard lock(state().mutex);
  state().calls.clear();
}

void FakeGpus::fail_call(int n, cudaError_t error) {
  State& all = state();
  const std::lock_guard lock(all.mutex);
  all.calls_to_failure = n;
  all.failure = error;
  all.fails_on = false;
  all.has_failed = false;
}

void FakeGpus::fail_from_call(int n, cudaError_t error) {
  const std::lock_guard lock(state().mutex);
  fail_call(n, error);
  state().fails_on = true;
}

bool FakeGpus::has_failed() const {
  const std::lock_guard lock(state().mutex);
  return state().has_failed;
}

FakeGpus::Existing FakeGpus::existing() {
  const State& all = state();
  return {{"streams", all.streams.size()},
          {"events", all.events.size()},
          {"pieces of memory", all.memory.size()},
          {"graphs", all.graphs.size() + all.executables.size()}};
}

std::string FakeGpus::leaked() const {
  const std::lock_guard lock(state().mutex);
  std::string text;
  for (const auto& [what, count] : existing()) {
    const std::size_t before = existing_.at(what);
    if (count == before) continue;
    text += fmt::format("{}{} {}", text.empty() ? "" : ", ", count - before, what);
  }
  return text;
}

std::ostream& operator<<(std::ostream& out, const Call& call) {
  out << call.name;
  const auto part = [&out](const char* name, std::int64_t value) {
    if (value != 0) out << ' ' << name << ' ' << value;
  };
  part("stream", call.stream);
  part("event", call.event);
  part("bytes", call.bytes);
  part("flags", call.flags);
  part("priority", call.priority);
  part("gpu", call.gpu);
  return out;
}

namespace {

void protect(int access) {
  for (const auto& [pointer, piece] : state().memory) {
    if (piece.kind == Memory::Kind::kPages) mprotect(pointer, piece.bytes, access);
  }
}

}  // namespace

DeviceAccess::DeviceAccess() {
  const std::lock_guard lock(state().mutex);
  if (state().accesses++ == 0 && state().device_only) protect(PROT_READ | PROT_WRITE);
}

DeviceAccess::~DeviceAccess() {
  const std::lock_guard lock(state().mutex);
  if (--state().accesses == 0 && state().device_only) protect(PROT_NONE);
}

DeviceOnly::DeviceOnly() {
  const std::lock_guard lock(state().mutex);
  state().device_only = true;
}

DeviceOnly::~DeviceOnly() {
  const std::lock_guard lock(state().mutex);
  state().device_only = false;
}

}  // namespace mergewise::fake_cuda
