// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/answer.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/memory_flags.hpp"
#include "bench/verdict/baseline.hpp"
#include "bench/verdict/contest_text.hpp"
#include "bench/verdict/job_rankings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cmath>
#include <functional>
#include <map>
#include <ranges>

namespace mergewise {
namespace {

using Kind = MatchOutcome::Kind;
using CaseFilter = std::function<bool(std::size_t)>;

constexpr std::size_t kMostSentences = 3;
constexpr std::size_t kMostClauses = 3;
constexpr std::array<std::pair<const char*, const char*>, 3> kPaperNames{
    {{"mg_wfbp", "MG-WFBP"}, {"omgs", "OMGS-SGD"}, {"mergecomp", "MergeComp"}}};

struct NamedMatches {
  std::string name;
  std::vector<Match> matches;
};

struct NamedContest {
  std::string name;
  ContestText text;
};

std::string with_undecided(std::string sentence, const ContestText& contest) {
  const std::string undecided = contest.undecided();
  return undecided.empty() ? std::move(sentence) : sentence + "; " + undecided;
}

// Its sentences lack their capital and their full stop, and are "" if nothing was compared.
class AnswerWriter {
 public:
  AnswerWriter(const StepEvidence& evidence, const StrategyVerdict& verdict)
      : evidence_(evidence), cases_(evidence.cases()), verdict_(verdict) {
    for (const JobRanking& ranking : verdict.rankings) add_if_new(compressors_, ranking.compressor);
    std::ranges::stable_partition(compressors_, [](const std::string& id) { return id == "none"; });
  }

  // It takes the uncompressed jobs, or else those of the first compressor that has other buckets.
  [[nodiscard]] std::string on_buckets() const {
    for (const std::string& compressor : compressors_) {
      const std::vector<Match> matches = against_default(compressor, in_plain_ddp());
      if (matches.empty()) continue;
      std::string scope =
          compressor == "none" ? "without compression, " : "with " + short_name(compressor) + ", ";
      if (compressors_ == std::vector<std::string>{"none"}) scope.clear();
      return scope + buckets_clause(contest(matches));
    }
    return "";
  }

  [[nodiscard]] std::string on_papers() const {
    const auto is_tuned = [&](std::size_t i) { return is_built_in(i, "tuned"); };
    const std::vector<NamedMatches> with_tuned =
        papers_against([&](const JobRanking& ranking) { return first_of(ranking, is_tuned); });
    if (!with_tuned.empty()) return papers_clause(with_tuned, "DDP with a tuned bucket size");
    const std::vector<NamedMatches> with_default =
        papers_against([&](const JobRanking& ranking) { return default_of(ranking); });
    return with_default.empty() ? "" : papers_clause(with_default, "DDP's default");
  }

  // A compressor whose job has its own link has no uncompressed rival.
  [[nodiscard]] std::string on_compression() const {
    std::vector<NamedMatches> all;
    for (const std::string& compressor : compressors_) {
      NamedMatches own{.name = short_name(compressor), .matches = {}};
      for (const JobRanking& ranking : verdict_.rankings) {
        const auto& dense = ranking.job_baseline;
        if (compressor == "none" || ranking.compressor != compressor || !dense ||
            cases_[*dense].set.compressor != "none" || !counts(*dense))
          continue;
        if (const auto compressed = default_of(ranking))
          own.matches.push_back({.rival = *dense, .contenders = {*compressed}});
      }
      if (!own.matches.empty()) all.push_back(std::move(own));
    }
    std::vector<NamedContest> contests = decided_contests(all);
    const std::size_t compared = contests.size();
    std::vector<std::string> clauses;
    for (const NamedContest& own : contests | std::views::take(kMostClauses))
      clauses.push_back(own.name + " (lossy) " + savings_clause(own.text));
    if (clauses.empty()) return "";
    return fmt::format(
        "with DDP's default buckets, {}{}", join(clauses, "; "),
        compared > kMostClauses ? fmt::format(" (the best of {} compressors)", compared) : "");
  }

  // It names the strategy with the best mean, if DDP cannot follow that one.
  [[nodiscard]] std::string on_other_runtimes() const {
    std::map<std::string, double> log_changes;
    std::map<std::string, std::size_t> any_case;
    for (const Match& match : against_default("none", [](std::size_t) { return true; })) {
      for (const std::size_t i : match.contenders) {
        log_changes[verdict_.rows[i].label] +=
            std::log(evidence_.step(i) / evidence_.step(match.rival));
        if (!in_plain_ddp()(i)) any_case[verdict_.rows[i].label] = i;
      }
    }
    if (any_case.empty()) return "";
    const std::string best = std::ranges::min_element(log_changes, {}, [](const auto& entry) {
                               return entry.second;
                             })->first;
    if (!any_case.contains(best)) return "";
    const ContestText own = contest(
        against_default("none", [&](std::size_t i) { return verdict_.rows[i].label == best; }));
    if (!own.is_decided()) return "";
    return fmt::format(
        "beyond plain DDP, {}{} {}", best,
        verdict_.rows[any_case.at(best)].half_weights ? ", which needs mixed precision," : "",
        savings_clause(own));
  }

  // This is all that can be said without DDP's default, or without a rival of it.
  [[nodiscard]] std::string on_leaders() const {
    if (verdict_.headlines.empty()) return "";
    const Headline& headline = verdict_.headlines.front();
    const std::size_t first = headline.leaders.front();
    std::vector<std::string> names;
    for (const std::size_t i : headline.leaders)
      names.push_back(case_name(cases_[i], verdict_.rows[i]));
    if (headline.standing >= Standing::kAlone)
      return fmt::format("the only strategy is {}, so nothing is compared", names.front());
    if (headline.standing == Standing::kTooFewSamples)
      return "the samples are too few to name a winner";
    const std::string jobs = headline.rule == Headline::Rule::kJobsLed
                                 ? fmt::format("in {} of {} jobs", headline.jobs_led, headline.jobs)
                                 : "on " + job_name(cases_, verdict_, first);
    if (!headline.machine_bound.empty())
      return "this machine was too slow to tell which strategy is the fastest";
    return fmt::format("no strategy {} than {} {}",
                       is_predicted() ? "is predicted to be faster" : "is proven faster",
                       join_with_and(names, kMostClauses), jobs);
  }

 private:
  [[nodiscard]] bool is_predicted() const { return verdict_.basis == VerdictBasis::kPredicted; }

  // Its options are left out unless they tell it from another one.
  [[nodiscard]] std::string short_name(const std::string& compressor) const {
    const auto id_of = [](const std::string& label) { return label.substr(0, label.find(' ')); };
    return std::ranges::count(compressors_, id_of(compressor), id_of) == 1 ? id_of(compressor)
                                                                           : compressor;
  }

  [[nodiscard]] bool counts(std::size_t i) const {
    return (evidence_.has_step(i) || evidence_.is_machine_bound(i)) && !exceeds_memory(cases_[i]) &&
           !is_of_one_rank(cases_[i]);
  }

  [[nodiscard]] bool is_built_in(std::size_t i, std::string_view strategy) const {
    return cases_[i].choice.strategy == strategy && !verdict_.rows[i].replaces_built_in;
  }

  [[nodiscard]] CaseFilter in_plain_ddp() const {
    return [this](std::size_t i) {
      return verdict_.rows[i].needs == PlanNeeds::kDdp && !verdict_.rows[i].half_weights;
    };
  }

  [[nodiscard]] CaseList cases_of(const JobRanking& ranking, const CaseFilter& accepts) const {
    CaseList found = ranking.cases;
    std::erase_if(found, [&](std::size_t i) { return !counts(i) || !accepts(i); });
    return found;
  }

  [[nodiscard]] std::optional<std::size_t> first_of(const JobRanking& ranking,
                                                    const CaseFilter& accepts) const {
    const CaseList found = cases_of(ranking, accepts);
    return found.empty() ? std::nullopt : std::optional(found.front());
  }

  // A machine-bound default is no ranking's baseline.
  [[nodiscard]] std::optional<std::size_t> default_of(const JobRanking& ranking) const {
    return first_of(ranking, [&](std::size_t i) {
      return ranking.baseline ? i == ranking.baseline : verdict_.rows[i].is_default;
    });
  }

  template <typename RivalOf>
  [[nodiscard]] std::vector<Match> matches_of(const std::string& compressor,
                                              const RivalOf& rival_of,
                                              const CaseFilter& contends) const {
    std::vector<Match> matches;
    for (const JobRanking& ranking : verdict_.rankings) {
      const auto rival = ranking.compressor == compressor ? rival_of(ranking) : std::nullopt;
      if (!rival) continue;
      CaseList contenders =
          cases_of(ranking, [&](std::size_t i) { return i != *rival && contends(i); });
      if (!contenders.empty())
        matches.push_back({.rival = *rival, .contenders = std::move(contenders)});
    }
    return matches;
  }

  [[nodiscard]] std::vector<Match> against_default(const std::string& compressor,
                                                   const CaseFilter& contends) const {
    return matches_of(
        compressor, [&](const JobRanking& ranking) { return default_of(ranking); }, contends);
  }

  // Our extensions are not the papers.
  template <typename RivalOf>
  [[nodiscard]] std::vector<NamedMatches> papers_against(const RivalOf& rival_of) const {
    std::vector<NamedMatches> all;
    for (const std::string& compressor : compressors_) {
      for (const auto& paper : kPaperNames) {
        std::vector<Match> matches = matches_of(compressor, rival_of, [&](std::size_t i) {
          return is_built_in(i, paper.first) && !extends_published_rule(cases_[i].choice);
        });
        const std::string with = compressor == "none" ? "" : " with " + short_name(compressor);
        if (!matches.empty())
          all.push_back({.name = paper.second + with, .matches = std::move(matches)});
      }
    }
    return all;
  }

  [[nodiscard]] ContestText contest(const std::vector<Match>& matches) const {
    return {cases_, verdict_,
            outcomes_of(evidence_, verdict_, matches, count_comparisons(evidence_, matches))};
  }

  // They share one sentence, and thus its risk. The greatest gain comes first.
  [[nodiscard]] std::vector<NamedContest> decided_contests(
      const std::vector<NamedMatches>& all) const {
    std::size_t comparisons = 0;
    for (const NamedMatches& own : all) comparisons += count_comparisons(evidence_, own.matches);
    std::vector<NamedContest> contests;
    for (const NamedMatches& own : all) {
      ContestText text(cases_, verdict_,
                       outcomes_of(evidence_, verdict_, own.matches, comparisons));
      if (text.is_decided()) contests.push_back({.name = own.name, .text = std::move(text)});
    }
    std::ranges::stable_sort(contests, std::greater(),
                             [](const NamedContest& own) { return own.text.most(Kind::kGain); });
    return contests;
  }

  [[nodiscard]] std::string buckets_clause(const ContestText& own) const {
    if (!own.is_decided()) return "it is open what better buckets save, since " + own.undecided();
    const char* const save = is_predicted() ? "are predicted to save" : "save";
    if (!own.has(Kind::kGain)) {
      return with_undecided(fmt::format("other buckets {} {} against DDP's default {}{}", save,
                                        own.room(), own.where_no_gain(),
                                        own.most(Kind::kNone) > 0 ? ", and no gain is proven" : ""),
                            own);
    }
    const std::string elsewhere = own.where_no_gain();
    const std::string losses =
        own.has(Kind::kLoss) ? "; all compared buckets are slower " + own.where(Kind::kLoss) : "";
    return with_undecided(
        fmt::format(
            "better buckets {} {} against DDP's default {}{}", save, own.gains(), own.where_gains(),
            elsewhere.empty() ? "" : fmt::format(", and {} {}{}", own.room(), elsewhere, losses)),
        own);
  }

  [[nodiscard]] std::string papers_clause(const std::vector<NamedMatches>& papers,
                                          const std::string& rival) const {
    const std::vector<NamedContest> contests = decided_contests(papers);
    if (contests.empty()) return "";
    const char* const is_faster = is_predicted() ? "predicted to be faster" : "proven faster";
    std::vector<std::string> clauses;
    for (const auto& [name, own] : contests) {
      if (!own.has(Kind::kGain)) continue;
      const std::string beats = (is_predicted() ? "is predicted to beat " : "beats ") + rival;
      clauses.push_back(
          fmt::format("{} {} by {} {}{}", name, clauses.empty() ? beats : "does so", own.gains(),
                      own.where(Kind::kGain),
                      own.has(Kind::kLoss) ? ", but is slower " + own.where(Kind::kLoss) : ""));
    }
    if (clauses.size() > kMostClauses) {
      const std::size_t more = clauses.size() - kMostClauses;
      clauses.resize(kMostClauses);
      return fmt::format("{}; papers gain less in {} more", join(clauses, "; "),
                         counted(static_cast<std::int64_t>(more), "setting"));
    }
    if (!clauses.empty())
      return join(clauses, "; ") +
             (clauses.size() < contests.size() ? "; no other paper does" : "");
    const ContestText& roomiest =
        std::ranges::max_element(contests, {}, [](const NamedContest& own) {
          return own.text.most(Kind::kNone);
        })->text;
    const bool is_partly_open =
        contests.size() < papers.size() ||
        std::ranges::any_of(
            contests, [](const NamedContest& own) { return !own.text.undecided().empty(); });
    return fmt::format("{} {} than {}{}{}",
                       papers.size() == 1 ? papers.front().name + " is not" : "no paper is",
                       is_faster, rival,
                       roomiest.most(Kind::kNone) > 0
                           ? ", though the noise could hide a gain of " + roomiest.room()
                           : "",
                       is_partly_open ? " where the times can tell" : "");
  }

  [[nodiscard]] std::string savings_clause(const ContestText& own) const {
    const char* const saves = is_predicted() ? "is predicted to save" : "saves";
    std::string text = own.has(Kind::kGain)
                           ? fmt::format("{} {} {}", saves, own.gains(), own.where(Kind::kGain))
                           : fmt::format("{} {}", saves, own.room());
    if (own.has(Kind::kLoss)) {
      text += fmt::format(", {} costs up to {:.0f} % {}", own.has(Kind::kGain) ? "but" : "and",
                          100 * own.most(Kind::kLoss), own.where(Kind::kLoss));
    }
    return own.undecided().empty() ? text : fmt::format("{} ({})", text, own.undecided());
  }

  const StepEvidence& evidence_;
  std::span<const CaseRecord> cases_;
  const StrategyVerdict& verdict_;
  std::vector<std::string> compressors_;  // "none" comes first.
};

}  // namespace

std::vector<std::string> answer_sentences(const StepEvidence& evidence,
                                          const StrategyVerdict& verdict) {
  const AnswerWriter writer(evidence, verdict);
  std::vector<std::string> sentences{writer.on_buckets(), writer.on_papers(),
                                     writer.on_compression(), writer.on_other_runtimes()};
  std::erase(sentences, "");
  if (sentences.empty()) sentences = {writer.on_leaders()};
  std::erase(sentences, "");
  sentences.resize(std::min(sentences.size(), kMostSentences));
  const bool is_distrusted = std::ranges::any_of(verdict.rankings, [&](const JobRanking& ranking) {
    return std::ranges::any_of(ranking.rows, [&](const RankedCase& row) {
      return !verdict.rows[row.index].distrust.empty();
    });
  });
  if (is_distrusted && !sentences.empty())
    sentences.front().insert(0, "unsure, since some times are not trusted: ");
  for (std::string& sentence : sentences) {
    sentence.front() =
        static_cast<char>(std::toupper(static_cast<unsigned char>(sentence.front())));
    sentence += '.';
  }
  return sentences;
}

}  // namespace mergewise
