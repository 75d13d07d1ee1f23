// SPDX-License-Identifier: Apache-2.0
// Ranks the strategies of each job and compressor.
#pragma once

#include "bench/verdict/step_evidence.hpp"

#include <vector>

namespace mergewise {

/// Returns a ranking for each run of cases that have one job and compressor. It lists only them.
[[nodiscard]] std::vector<JobRanking> empty_rankings(const StepEvidence& evidence);

/// Returns these rankings with their order. `rows` has the row of each case.
[[nodiscard]] std::vector<JobRanking> rank_jobs(const StepEvidence& evidence,
                                                std::span<const CaseRow> rows);

/// Returns the cases that have a row, in the order of the rows.
[[nodiscard]] CaseList ranked_cases(const JobRanking& ranking);

/// Returns the machine-bound cases if they leave it open which plan is the fastest, and else none.
[[nodiscard]] CaseList open_bounds(const StepEvidence& evidence, const JobRanking& ranking);

/// All strategies tie on one rank, which sends nothing.
[[nodiscard]] bool is_of_one_rank(const CaseRecord& record);

/// Returns the compressor's rankings that have rows. Those of one rank count only if all are such.
[[nodiscard]] std::vector<const JobRanking*> compared_jobs(std::span<const CaseRecord> cases,
                                                           const StrategyVerdict& verdict,
                                                           const std::string& compressor);

/// Returns all cases in the order of a table: those with a row, and then the unranked ones.
[[nodiscard]] CaseList cases_in_table_order(const JobRanking& ranking);

/// Compares two rows of a ranking. A case that exceeds the GPU's memory loses to one that fits.
[[nodiscard]] Ordering row_ordering(const StepEvidence& evidence, const JobRanking& ranking,
                                    const RankedCase& row, const RankedCase& other);

/// Returns whether no launch could give the ranking's job its ratio.
[[nodiscard]] bool is_of_skipped_job(const StepEvidence& evidence, const JobRanking& ranking);

}  // namespace mergewise
