// SPDX-License-Identifier: Apache-2.0
#include "bench/strategies/saturation.hpp"

#include "bench/strategies/size_rule.hpp"

namespace mergewise {
namespace {

constexpr Bytes kMinSaturatingBytes = 10 * kMebibyte;
constexpr Bytes kMaxSaturatingBytes = 500 * kMebibyte;
constexpr double kTimeOverLatency = 10;

Nanoseconds latency_of(const TimeModel& model) {
  // Every bucket of int8 and int4 pays for both rounds, with at least one block for each rank.
  if (model.wire().spec().bits != 0) return model.transfer_of(model.wire().element_bytes());
  const auto time = [&](Bytes sent) { return model.collective_time(model.collective(), sent); };
  // It is extrapolated, since 0 bytes cost nothing.
  return model.wire().messages() * (2 * time(1) - time(2));
}

/// Returns the smallest uncompressed size M within the limits at which latency is at most a tenth
/// of the collective's time. That is 9 a / b for the cost a + b M.
Bytes saturating_size(const TimeModel& model) {
  // A size that is exactly 9 a / b must not fail by rounding.
  const Nanoseconds wanted = kTimeOverLatency * latency_of(model) * (1 - 1e-12);
  Bytes low = kMinSaturatingBytes;
  Bytes high = kMaxSaturatingBytes;
  while (low < high) {
    const Bytes middle = low + (high - low) / 2;
    if (model.transfer_of(middle) >= wanted) {
      high = middle;
    } else {
      low = middle + 1;
    }
  }
  return low;
}

}  // namespace

std::vector<OptionSpec> Saturation::do_options() const {
  return {{.name = "cap_bytes",
           .kind = OptionKind::kInteger,
           .summary =
               "a bucket is closed before a tensor that would exceed this many bytes; auto: "
               "the size at which latency is a tenth of the all-reduce time, from 10 to 500 MiB",
           .default_value = std::string("auto"),
           .choices = {"auto"}}};
}

MergePlan Saturation::do_plan(const Task& task) const {
  const bool automatic = task.options.is_word("cap_bytes", "auto");
  const SizeRule rule{
      .closing = Closing::kHard,
      .cap = automatic ? saturating_size(task.model) : task.options.integer("cap_bytes"),
      .cap_name = automatic ? "the saturating size" : "cap_bytes"};
  return plan_from_ends(id(), fill_buckets(task.model, rule, task.decisions).ends,
                        task.model.collective());
}

}  // namespace mergewise
