// SPDX-License-Identifier: Apache-2.0
#include "bench/result/gpu_flags.hpp"

namespace mergewise {

void set_gpu_flags(CaseRecord& record) {
  Flags& flags = record.outcome.flags;
  if (!record.timed.clocks.slowed_by().empty()) {
    flags.add(Flag::kThrottled);
  } else if (record.timed.clocks.readings > 0) {
    flags.remove(Flag::kThrottled);
  }
  if (!record.timed.summary) return;
  // A host that needs this share of the compute to enqueue it cannot stay ahead of the GPU, because
  // launches are spread unevenly. The whole step would hide that, if it mostly waits for the
  // network.
  constexpr double kHostBound = 0.8;
  const Nanoseconds compute = record.compute_alone_ns.value_or(record.timed.summary->median);
  if (record.recorded.enqueue_ns > kHostBound * compute) flags.add(Flag::kHostBound);
}

}  // namespace mergewise
