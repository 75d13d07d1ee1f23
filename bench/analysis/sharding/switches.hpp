// SPDX-License-Identifier: Apache-2.0
// Lists the combinations of FSDP2's switches, and names them.
#pragma once

#include "bench/plan/merge_plan.hpp"

#include <string>
#include <vector>

namespace mergewise {

struct SwitchesToTry {
  bool accumulates = false;  ///< Only then do the switches between micro-batches matter.
  bool checkpointing = false;
  bool half_reduction = false;  ///< whether to reduce in the parameters' 16 bits too
};

/// Returns all distinct jobs with the mesh, the parameters' type and the compressor of `plain`,
/// whose switches must have their defaults. `plain` is the first.
[[nodiscard]] std::vector<Sharding> all_switches(const Sharding& plain, const SwitchesToTry& tried);

/// Returns a few words for each lossless switch that differs from FSDP's default, such as "HSDP
/// 4x8" and "reduce once". docs/sharding.md defines them.
[[nodiscard]] std::vector<std::string> lossless_switches(const Sharding& sharding);
/// Returns the same for the switches that round gradients of this type.
[[nodiscard]] std::vector<std::string> lossy_switches(const Sharding& sharding, DType grad_dtype);

}  // namespace mergewise
