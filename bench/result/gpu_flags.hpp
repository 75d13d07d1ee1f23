// SPDX-License-Identifier: Apache-2.0
// Derives the flags that say whether a GPU's host or its clocks have set a case's times.
#pragma once

#include "bench/result/case_record.hpp"

namespace mergewise {

/// Sets or clears Flag::kHostBound and Flag::kThrottled by the case's stored figures, so that the
/// result of an earlier build is judged like a new one.
void set_gpu_flags(CaseRecord& record);

}  // namespace mergewise
