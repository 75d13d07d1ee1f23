// SPDX-License-Identifier: Apache-2.0
// The strategy `ddp` reproduces the buckets of PyTorch's DistributedDataParallel, which closes a
// bucket once it has reached a size limit, the cap.
#pragma once

#include "bench/strategies/strategy.hpp"

#include <cstddef>
#include <string>
#include <vector>

namespace mergewise {

/// With this option, DDP never learns the ready order, and fills its buckets starting at the first
/// registered parameter. The strategy assumes that this is the tensor that is ready last.
inline constexpr const char* kFindUnused = "find_unused_parameters";

/// Returns the bucket caps in the order in which the buckets are filled. `complete` is the options
/// of `ddp` with their defaults. There is at least one cap, and the last applies to all further
/// buckets.
[[nodiscard]] std::vector<Bytes> ddp_caps(const Options& complete);
/// Returns the number of tensors up to the end of each bucket that DDP builds from `caps`. They are
/// bytes and not empty, and the last one repeats. The model needs no costs.
[[nodiscard]] std::vector<std::size_t> ddp_ends(const TimeModel& model,
                                                const std::vector<Bytes>& caps, bool find_unused);

/// Follows Li et al., VLDB 2020 (arXiv 2006.15704), with the caps of PyTorch's reducer. The first
/// bucket is small by default, so that communication starts early. Caps count uncompressed bytes.
/// Planning takes linear time.
class Ddp final : public Strategy {
 private:
  [[nodiscard]] std::string do_id() const override { return "ddp"; }
  [[nodiscard]] std::string do_summary() const override {
    return "PyTorch DDP: close a bucket once its size reaches the cap";
  }
  [[nodiscard]] std::vector<OptionSpec> do_options() const override;
  [[nodiscard]] Options do_recorded(const Options& given) const override;
  [[nodiscard]] MergePlan do_plan(const Task& task) const override;
};

namespace detail {
/// Explains one boundary of a rule that closes a bucket once its uncompressed size has reached a
/// cap.
[[nodiscard]] Decision by_cap(std::size_t border, Bytes bucket, Bytes cap,
                              const std::string& cap_name);
}  // namespace detail

}  // namespace mergewise
