// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/activity/activity_recorder.hpp"

#include "bench/core/error.hpp"

#include <cupti.h>
#include <fmt/format.h>

#include <array>
#include <cstddef>
#include <mutex>
#include <utility>

namespace mergewise {
namespace {

constexpr std::array kKinds{CUPTI_ACTIVITY_KIND_CONCURRENT_KERNEL, CUPTI_ACTIVITY_KIND_MEMCPY,
                            CUPTI_ACTIVITY_KIND_MEMCPY2,  // between GPUs
                            CUPTI_ACTIVITY_KIND_MEMSET};
constexpr std::size_t kBufferBytes = std::size_t{1} << 20;  // some thousand records

// CUPTI's callbacks run on its own thread and have no user pointer, so this state is global.
struct Received {
  std::mutex mutex;
  std::vector<ActivityRecord> records;
  bool unreadable = false;  // Some records could not be parsed.
};
Received& received() {
  static Received all;
  return all;
}

void check_cupti(CUptiResult result, const char* call) {
  if (result == CUPTI_SUCCESS) return;
  const char* reason = nullptr;
  if (cuptiGetResultString(result, &reason) != CUPTI_SUCCESS) reason = "an unknown error";
  throw BackendError(fmt::format("{} failed: {} ({})", call, reason, static_cast<int>(result)));
}

template <typename Activity>
ActivityRecord read_as(const CUpti_Activity* activity) {
  const auto* record = reinterpret_cast<const Activity*>(activity);
  return {record->streamId, static_cast<Stamp>(record->start), static_cast<Stamp>(record->end)};
}

// These are not the newest record types, but the fields that we read have the same offsets in all
// versions.
ActivityRecord read(const CUpti_Activity* activity) {
  switch (activity->kind) {
    case CUPTI_ACTIVITY_KIND_CONCURRENT_KERNEL:
      return read_as<CUpti_ActivityKernel9>(activity);
    case CUPTI_ACTIVITY_KIND_MEMCPY:
      return read_as<CUpti_ActivityMemcpy5>(activity);
    case CUPTI_ACTIVITY_KIND_MEMCPY2:
      return read_as<CUpti_ActivityMemcpyPtoP4>(activity);
    case CUPTI_ACTIVITY_KIND_MEMSET:
      return read_as<CUpti_ActivityMemset4>(activity);
    default:
      return {CUPTI_INVALID_STREAM_ID, 0, 0};  // matches no recorded stream
  }
}

void CUPTIAPI lend_buffer(std::uint8_t** buffer, std::size_t* size, std::size_t* max_records) {
  *buffer = new std::uint8_t[kBufferBytes];
  *size = kBufferBytes;
  *max_records = 0;  // as many as fit
}

void CUPTIAPI take_buffer(CUcontext /*context*/, std::uint32_t /*stream*/, std::uint8_t* buffer,
                          std::size_t /*size*/, std::size_t valid) {
  Received& all = received();
  const std::lock_guard lock(all.mutex);
  CUpti_Activity* activity = nullptr;
  CUptiResult result = CUPTI_ERROR_MAX_LIMIT_REACHED;  // CUPTI's code for "no more records"
  while (valid > 0 &&
         (result = cuptiActivityGetNextRecord(buffer, valid, &activity)) == CUPTI_SUCCESS) {
    all.records.push_back(read(activity));
  }
  if (result != CUPTI_ERROR_MAX_LIMIT_REACHED) all.unreadable = true;
  delete[] buffer;
}

std::uint64_t CUPTIAPI host_clock() { return static_cast<std::uint64_t>(now()); }

}  // namespace

// This delegates to the default constructor, so that the destructor cleans up if the body throws.
ActivityRecorder::ActivityRecorder(const std::vector<ObservedStream>& streams)
    : ActivityRecorder() {
  for (const ObservedStream& observed : streams) {
    std::uint32_t number = 0;
    check_cupti(cuptiGetStreamIdEx(nullptr, observed.stream, 0, &number), "cuptiGetStreamIdEx");
    roles_[number] = observed.role;
  }
  check_cupti(cuptiActivityRegisterTimestampCallback(host_clock),
              "cuptiActivityRegisterTimestampCallback");
  check_cupti(cuptiActivityRegisterCallbacks(lend_buffer, take_buffer),
              "cuptiActivityRegisterCallbacks");
  for (const CUpti_ActivityKind kind : kKinds) {
    check_cupti(cuptiActivityEnable(kind), "cuptiActivityEnable");
  }
}

ActivityRecorder::~ActivityRecorder() {
  for (const CUpti_ActivityKind kind : kKinds) (void)cuptiActivityDisable(kind);
  // Discard unread records, so that they do not reach the next recorder.
  (void)cuptiActivityFlushAll(CUPTI_ACTIVITY_FLAG_FLUSH_FORCED);
  Received& all = received();
  const std::lock_guard lock(all.mutex);
  all.records.clear();
  all.unreadable = false;
}

std::vector<ActivitySpan> ActivityRecorder::finish() {
  // Without a forced flush, CUPTI silently withholds a buffer that has an unfinished record.
  check_cupti(cuptiActivityFlushAll(CUPTI_ACTIVITY_FLAG_FLUSH_FORCED), "cuptiActivityFlushAll");
  std::size_t dropped = 0;
  check_cupti(cuptiActivityGetNumDroppedRecords(nullptr, 0, &dropped),
              "cuptiActivityGetNumDroppedRecords");
  Received& all = received();
  const std::lock_guard lock(all.mutex);
  if (dropped > 0 || all.unreadable) {
    throw BackendError(fmt::format(
        "CUPTI lost records of what the GPU did ({} dropped{}): record fewer iterations", dropped,
        all.unreadable ? ", some unreadable" : ""));
  }
  return activity_spans(std::exchange(all.records, {}), roles_);
}

}  // namespace mergewise
