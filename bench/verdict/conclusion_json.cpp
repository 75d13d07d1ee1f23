// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/conclusion_json.hpp"

#include "bench/loaders/planning.hpp"
#include "bench/verdict/headline_text.hpp"
#include "bench/verdict/job_rankings.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <map>

namespace mergewise {
namespace {

// Unlike the verdict, the conclusion takes any case of `ddp` if the default is missing.
std::optional<std::size_t> ddp_case_of(const StepEvidence& evidence, const JobRanking& ranking) {
  if (ranking.baseline) return ranking.baseline;
  const auto first = std::ranges::find_if(ranking.cases, [&](std::size_t i) {
    return evidence.cases()[i].strategy == kDdpBaseline && evidence.has_step(i);
  });
  return first == ranking.cases.end() ? std::nullopt : std::optional(*first);
}

std::size_t fastest_case_of(const StepEvidence& evidence, const JobRanking& ranking) {
  CaseList twins = ranked_cases(ranking);
  std::erase_if(twins,
                [&](std::size_t i) { return !evidence.same_plan(i, ranking.rows[0].index); });
  return evidence.typical(twins);
}

nlohmann::json step_gain_json(const StepEvidence& evidence, std::size_t of, std::size_t over,
                              const CaseList& job) {
  nlohmann::json out{{"case", of},
                     {"against", over},
                     {"verdict", name_of(evidence.change(of, over, job).ordering)},
                     {"saved_ns", evidence.step(over) - evidence.step(of)}};
  if (const auto parts = evidence.gain_parts(of, over)) {
    out["parts_ns"] = {{"communication", parts->communication_ns},
                       {"overlap", parts->overlap_ns},
                       {"compute", parts->compute_ns}};
    out["uncertainty_ns"] = parts->uncertainty_ns;
  }
  return out;
}

nlohmann::json job_conclusion_json(const StepEvidence& evidence, const JobRanking& ranking,
                                   const JobRanking* dense) {
  const std::size_t fastest = fastest_case_of(evidence, ranking);
  CaseList leaders;
  for (const RankedCase& row : ranking.rows) {
    if (row.leads) leaders.push_back(row.index);
  }
  std::ranges::sort(leaders, {}, [&](std::size_t i) { return std::pair(i != fastest, i); });
  nlohmann::json out{{"outcome", name_of(ranking.standing)},
                     {"leaders", leaders},
                     {"over_ddp", nullptr},
                     {"from_compression", nullptr}};
  CaseList job = ranked_cases(ranking);
  const auto ddp = ddp_case_of(evidence, ranking);
  if (ddp) out["over_ddp"] = step_gain_json(evidence, fastest, *ddp, job);
  if (dense == nullptr || dense == &ranking) return out;
  for (const RankedCase& row : dense->rows) job.push_back(row.index);
  const auto dense_ddp = ddp_case_of(evidence, *dense);
  out["from_compression"] =
      ddp && dense_ddp ? step_gain_json(evidence, *ddp, *dense_ddp, job)
                       : step_gain_json(evidence, fastest, fastest_case_of(evidence, *dense), job);
  return out;
}

}  // namespace

nlohmann::json conclusion_json(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  const StepEvidence evidence(cases, false);
  std::map<std::size_t, const JobRanking*> dense;
  for (const JobRanking& ranking : verdict.rankings) {
    if (ranking.compressor == "none" && !ranking.rows.empty()) dense[ranking.job] = &ranking;
  }
  nlohmann::json out = nlohmann::json::array();
  for (const Headline& headline : verdict.headlines) {
    nlohmann::json jobs = nlohmann::json::array();
    for (const JobRanking& ranking : verdict.rankings) {
      if (ranking.compressor == headline.compressor && !ranking.rows.empty())
        jobs.push_back(job_conclusion_json(evidence, ranking, dense[ranking.job]));
    }
    const bool decided = headline.standing < Standing::kTooFewSamples;
    out.push_back({{"compressor", headline.compressor},
                   {"outcome", name_of(headline.standing)},
                   {"winners", decided ? headline.leaders : CaseList()},
                   {"text", winner_sentences(cases, verdict, headline)},
                   {"compression_text", compression_sentence(cases, verdict, headline.compressor)},
                   {"jobs", std::move(jobs)}});
  }
  return out;
}

}  // namespace mergewise
