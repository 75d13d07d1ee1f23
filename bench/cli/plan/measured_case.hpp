// SPDX-License-Identifier: Apache-2.0
// Finds the one case of a result that the flags of `mergewise plan RESULT` mean.
#pragma once

#include "bench/cli/options/job_flags.hpp"
#include "bench/result/result.hpp"

namespace mergewise {

struct CaseQuery {
  std::string strategy;
  Options options;
  std::vector<std::string> compressor;  ///< as it was typed; empty for none, or for the only one
  std::vector<double> ratios;
  JobFlags job;
};

/// Without options, it takes the strategy's case that names none. Throws InputError, with `file` in
/// its message, unless exactly one case matches and has a plan. The message lists the flags that
/// choose among several.
[[nodiscard]] const CaseRecord& measured_case(const Result& result, const CaseQuery& query,
                                              const std::string& file);

}  // namespace mergewise
