// SPDX-License-Identifier: Apache-2.0
// PyTorch DistributedDataParallel's buckets: close a bucket once it has reached its cap.
#pragma once

#include "bench/strategies/strategy.hpp"

#include <cstddef>
#include <string>
#include <vector>

namespace mergewise {

/// With this option DDP never learns the ready order. It fills its buckets from the first
/// registered parameter on, for which the strategy takes the model's last tensor.
inline constexpr const char* kFindUnused = "find_unused_parameters";

/// The caps that complete options of `ddp` give its buckets, in the order in which these are
/// filled. There is at least one, and the last holds for all further buckets.
[[nodiscard]] std::vector<Bytes> ddp_caps(const Options& complete);

/// Li et al., VLDB 2020 (arXiv 2006.15704); caps as in PyTorch's reducer. Options:
/// cap_bytes, first_cap_bytes (a small first bucket starts the network early), or caps, one for
/// each bucket; find_unused_parameters. Sizes are dense bytes. O(L).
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
/// The decision of a rule that closes a bucket once its size, in dense bytes, has reached a cap.
[[nodiscard]] Decision by_cap(std::size_t border, Bytes bucket, Bytes cap,
                              const std::string& cap_name);
}  // namespace detail

}  // namespace mergewise
