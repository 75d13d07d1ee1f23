// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/closing_list.hpp"

#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/verdict/headline_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

namespace mergewise {
namespace {

constexpr std::size_t kMaxNamedTies = 4;
constexpr std::size_t kMinRemarkColumns = 30;

struct ListedStrategy {
  std::size_t index = 0;  // one of its cases
  std::string name;
  std::string step;  // A score has none.
  std::string change;
  std::vector<std::string> remarks{};
};

struct ListSection {
  std::string heading{};
  std::vector<ListedStrategy> items{};
  std::vector<std::string> notes{};
};

std::string section_text(const ListSection& section) {
  const auto width = [&](std::string ListedStrategy::*cell) {
    std::size_t widest = 0;
    for (const ListedStrategy& item : section.items) widest = std::max(widest, (item.*cell).size());
    return widest;
  };
  std::string text = section.items.empty() ? "" : fit_to_terminal(section.heading + "\n");
  for (const ListedStrategy& item : section.items) {
    std::string line = fmt::format("  {:<{}}  ", item.name, width(&ListedStrategy::name));
    for (const auto cell : {&ListedStrategy::step, &ListedStrategy::change}) {
      if (width(cell) > 0) line += fmt::format("{:>{}}  ", item.*cell, width(cell));
    }
    const std::string remarks = join(item.remarks, "; ");
    if (line.size() + kMinRemarkColumns > output_columns()) {
      text += fit_to_terminal(line + remarks + "\n");
      continue;
    }
    const std::size_t room = output_columns() - line.size();
    text +=
        line + join(wrap_words(remarks, room, room), "\n" + std::string(line.size(), ' ')) + "\n";
  }
  for (const std::string& note : section.notes) {
    if (!note.empty()) text += fit_to_terminal(note + "\n");
  }
  return text;
}

// Turns the headline of one compressor into a section.
class SectionWriter {
 public:
  SectionWriter(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                const Headline& headline)
      : cases_(cases),
        verdict_(verdict),
        headline_(headline),
        first_(headline.leaders.front()),
        ranking_(verdict.ranking_of(first_)) {}

  [[nodiscard]] ListSection write() && {
    section_.heading = heading();
    if (headline_.standing >= Standing::kTooFewSamples ||
        headline_.rule == Headline::Rule::kJobsLed) {
      section_.notes.push_back(winner_sentences(cases_, verdict_, headline_));
    } else {
      add_leader();
      add_runners_up();
    }
    add_compression();
    for (ListedStrategy& item : section_.items) add_conditions(item);
    return std::move(section_);
  }

 private:
  [[nodiscard]] bool is_scored() const { return headline_.rule == Headline::Rule::kScore; }

  // All compressors of a single job have one baseline, and share a section.
  [[nodiscard]] bool names_compressor() const {
    return verdict_.jobs == 1 && headline_.compressor != "none";
  }

  [[nodiscard]] std::string step_of(std::size_t index) const {
    const Nanoseconds step = verdict_.ranking_of(index).row_of(index)->step_ns;
    return step_in_ms(step, step) + " ms";
  }

  [[nodiscard]] std::optional<std::size_t> baseline() const {
    return verdict_.jobs == 1 ? ranking_.job_baseline : ranking_.baseline;
  }

  [[nodiscard]] std::string heading() const {
    std::string text =
        names_compressor() ? "With lossy compression" : compressor_phrase(headline_.compressor);
    if (is_scored()) {
      text += ", over " + counted(static_cast<std::int64_t>(headline_.jobs), "job");
    } else if (verdict_.jobs > 1) {
      text += ", on " + job_name(cases_, verdict_, first_);
    }
    const auto base = baseline();
    if (!base) return text + ":";
    text += ", against DDP's default";
    if (const std::string& compressor = cases_[*base].compressor; headline_.compressor != "none")
      text += compressor == "none" ? " without compression" : " with " + compressor;
    return text + (is_scored() ? ":" : fmt::format(" ({} per step):", step_of(*base)));
  }

  // A strategy is listed once, with all its remarks.
  void add(std::size_t index, const std::optional<StepChange>& change, std::string remark) {
    auto item = std::ranges::find(section_.items, index, &ListedStrategy::index);
    if (item == section_.items.end()) {
      const std::string unchanged = index == baseline() ? "baseline" : "";
      item = section_.items.insert(
          item, {.index = index,
                 .name = verdict_.rows[index].label +
                         (names_compressor() ? " with " + headline_.compressor : ""),
                 .step = is_scored() ? "" : step_of(index),
                 .change = change ? change_text(change->value) : unchanged});
    }
    item->remarks.push_back(std::move(remark));
  }

  [[nodiscard]] std::string standing() const {
    if (headline_.standing == Standing::kWinner)
      return names_compressor() ? "is the fastest with this compressor" : "is the fastest";
    std::vector<std::string> others;
    for (const std::size_t index : std::span(headline_.leaders).subspan(1))
      others.push_back(verdict_.rows[index].label);
    const std::string names = join_with_and(others, kMaxNamedTies);
    if (headline_.standing == Standing::kTie) {
      return names_compressor() ? "ties with " + names + " as the fastest with this compressor"
                                : "ties for first place with " + names;
    }
    return fmt::format("is too noisy to rank against {}, so measure more {}", names,
                       verdict_.launches > 1 ? "launches" : "iterations on an idle machine");
  }

  void add_leader() {
    add(first_, headline_.change, standing());
    if (is_scored() || names_compressor()) return;
    section_.notes.push_back(
        causes_sentence(ranking_.row_of(first_)->causes, verdict_.rows[first_].label));
  }

  void add_runners_up() {
    const auto& ddp = headline_.for_ddp;
    if (const auto& full = headline_.for_fp32)
      add(full->index, full->change, "is the fastest that sends only fp32");
    if (const auto& clips = headline_.for_clipping; clips && (!ddp || ddp->index != clips->index))
      add(clips->index, clips->change, "is the fastest that can clip");
    if (!ddp) return;
    const JobRanking& job = verdict_.ranking_of(ddp->index);
    std::string remark = headline_.compressor == "none"
                             ? "is the fastest that plain DDP can run"
                             : "is the fastest that DDP can run with a hook";
    if (job.baseline == ddp->index) {
      remark = std::ranges::count(job.rows, PlanNeeds::kDdp, &RankedCase::needs) == 1
                   ? "was compared with no other buckets that DDP can run"
                   : "is not measurably slower than the other buckets that DDP can run here";
    }
    add(ddp->index, ddp->change, remark);
  }

  void add_compression() {
    if (!names_compressor()) {
      section_.notes.push_back(compression_sentence(cases_, verdict_, headline_.compressor));
      return;
    }
    if (!ranking_.baseline) return;
    const RankedCase& row = *ranking_.row_of(*ranking_.baseline);
    if (!row.job_change) return;
    std::string remark = "has DDP's default buckets";
    const Ordering ordering = row.job_change->ordering;
    if (ordering == Ordering::kNoDifference) {
      remark += ", and its change is not measurable";
    } else if (ordering != Ordering::kFaster && ordering != Ordering::kSlower) {
      remark += ", and its change is undecided";
    }
    add(row.index, row.job_change, remark);
  }

  // Returns the cases that an item's figures come from.
  [[nodiscard]] std::vector<std::size_t> cases_of(std::size_t index) const {
    if (!is_scored()) return {index};
    const Scores& overall =
        *std::ranges::find(verdict_.scores, headline_.compressor, &Scores::compressor);
    return std::ranges::find(overall.rows, verdict_.rows[index].label, &ScoredStrategy::label)
        ->cases;
  }

  void add_conditions(ListedStrategy& item) const {
    const CaseRow& row = verdict_.rows[item.index];
    PlanNeeds needs = PlanNeeds::kDdp;
    for (const std::size_t index : cases_of(item.index))
      needs = std::max(needs, verdict_.rows[index].needs.value_or(PlanNeeds::kDdp));
    if (needs_defer_updates(needs, cases_[item.index], row)) {
      item.remarks.emplace_back("needs the experimental defer_updates");
    } else if (needs == PlanNeeds::kOtherRuntime) {
      item.remarks.emplace_back("does not run in DDP");
    } else if (needs == PlanNeeds::kNoClipping) {
      item.remarks.emplace_back("needs a custom loop without gradient clipping");
    }
    if (row.half_weights) item.remarks.emplace_back("its 16-bit weights need mixed precision");
    if (!is_scored() && !row.distrust.empty()) item.remarks.emplace_back("its time is unsure");
  }

  std::span<const CaseRecord> cases_;
  const StrategyVerdict& verdict_;
  const Headline& headline_;
  std::size_t first_;
  const JobRanking& ranking_;
  ListSection section_;
};

}  // namespace

std::string closing_list(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  std::vector<ListSection> sections;
  for (const Headline& headline : verdict.headlines) {
    ListSection section = SectionWriter(cases, verdict, headline).write();
    if (sections.empty() || sections.back().heading != section.heading) {
      sections.push_back(std::move(section));
      continue;
    }
    std::ranges::move(section.items, std::back_inserter(sections.back().items));
    std::ranges::move(section.notes, std::back_inserter(sections.back().notes));
  }
  std::vector<std::string> texts;
  std::ranges::transform(sections, std::back_inserter(texts), section_text);
  std::erase(texts, "");
  return join(texts, "\n");
}

}  // namespace mergewise
