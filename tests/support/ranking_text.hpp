// SPDX-License-Identifier: Apache-2.0
// Lays out the verdict on some measured cases, as `run` does.
#pragma once

#include "bench/screen/measured_screen.hpp"
#include "bench/verdict/decide.hpp"
#include "bench/verdict/run_text.hpp"

#include <string>
#include <vector>

namespace mergewise {

inline std::string ranking(const std::vector<CaseRecord>& cases) {
  return run_tables(cases, decide_verdict(cases));
}

inline std::string summary_of_run(const std::vector<CaseRecord>& cases) {
  return run_summary(cases, decide_verdict(cases));
}

inline Screen screen_of(const std::vector<CaseRecord>& cases) {
  return measured_screen({}, StepEvidence(cases, false), decide_verdict(cases),
                         SkippedCases::kShown);
}

inline std::string warning_on(const std::vector<CaseRecord>& cases, Warning kind) {
  return screen_of(cases).warnings[kind];
}

}  // namespace mergewise
