// SPDX-License-Identifier: Apache-2.0
// Words the outcomes of a contest as parts of a sentence.
#pragma once

#include "bench/verdict/contest.hpp"

#include <string>

namespace mergewise {

/// It refers to the cases and the verdict, which must outlive it.
class ContestText {
 public:
  ContestText(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
              std::vector<MatchOutcome> outcomes)
      : cases_(cases), verdict_(&verdict), outcomes_(std::move(outcomes)) {}

  [[nodiscard]] bool has(MatchOutcome::Kind kind) const { return !of(kind).empty(); }
  /// Returns whether any job has an answer.
  [[nodiscard]] bool is_decided() const;
  /// Returns the greatest `most` of that kind, or 0.
  [[nodiscard]] double most(MatchOutcome::Kind kind) const;

  /// Returns "11 to 18 %". There must be a gain.
  [[nodiscard]] std::string gains() const;
  /// Returns "on densenet121", or "in 5 of 9 jobs". There must be an outcome of that kind.
  [[nodiscard]] std::string where(MatchOutcome::Kind kind) const;
  /// Returns where() of the gains, with the job of the greatest if that does not name it.
  [[nodiscard]] std::string where_gains() const;
  /// Returns "at most 7 %", which the intervals without a proven gain allow, or "nothing".
  [[nodiscard]] std::string room() const;
  /// Returns "in the other 3 jobs" or "in any of the 4 jobs" for those that are decided, but have
  /// no gain. Without such jobs it returns "".
  [[nodiscard]] std::string where_no_gain() const;
  /// Returns why some jobs have no answer, as in "the samples are too few to tell in 2 of 4 jobs",
  /// or "".
  [[nodiscard]] std::string undecided() const;

 private:
  [[nodiscard]] std::vector<MatchOutcome> of(MatchOutcome::Kind kind) const;
  [[nodiscard]] std::string names_of(const std::vector<MatchOutcome>& some) const;

  std::span<const CaseRecord> cases_;
  const StrategyVerdict* verdict_;
  std::vector<MatchOutcome> outcomes_;
};

}  // namespace mergewise
