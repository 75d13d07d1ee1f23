// SPDX-License-Identifier: Apache-2.0
#include "bench/screen/screen.hpp"

#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>

namespace mergewise {
namespace {

constexpr std::size_t kWidestSubject = 16;  // A longer one gets a line of its own.

const char* meaning_of(Term term) {
  switch (term) {
    case Term::kRatio:
      return "ratio: the time to send all gradients at once, divided by the backward pass";
    case Term::kRatioOfCompressed:
      return "ratio: the time to send all gradients at once after any compression, divided by the "
             "backward pass";
    case Term::kStep:
      return "step: the median; +/- is its 95 % interval in this launch";
    case Term::kCorrectedStep:
      return "step: a trimmed mean at one speed of the machine; +/- is its 95 % interval in this "
             "launch";
    case Term::kStepOfLaunches:
      return "step: the geometric mean of the launches; +/- is the 95 % interval between them";
    case Term::kScore:
      return "all jobs: the geometric mean of the changes against the baseline";
    case Term::kScoreInterval:
      return "+/-: the 95 % interval of that mean in this launch";
    case Term::kScoreIntervalOfLaunches:
      return "+/-: the 95 % interval of that mean between the launches";
    case Term::kPredictedScore:
      return "changes: geometric means over the models, against the baseline";
    case Term::kPlace:
      return "place: strategies that are too close to tell apart share it";
    case Term::kEfficiency:
      return "efficiency: the uncompressed step without communication, divided by this step";
    case Term::kRunning:
      return "running: the processes that really ran, and stood for those ranks";
    case Term::kLowerEnd:
      return ">: at least that, since this machine was slower than the modeled network";
    case Term::kSpeedup:
      return "speed-up: the efficiency times the ranks";
    case Term::kChangeOfLeader:
      return "vs: the change of the step against that strategy, with the same compressor unless "
             "it names another";
    case Term::kRival:
      return "mean: the geometric mean over the jobs, but for any machine-bound ones\n"
             "faster, slower: the jobs in which that is clear";
    case Term::kHidden:
      return "hidden: the share of the communication that overlaps with compute";
    case Term::kSlowedShare:
      return "*: the compute takes over 2 % longer than alone, and slower compute hides more";
    case Term::kUncertainShare:
      return "?: uncertain by more than 5 points";
    case Term::kAdded:
      return "added: the time over a step without communication";
    case Term::kSlowdown:
      return "slowdown: how much longer the compute takes beside the communication";
    case Term::kBar:
      break;
  }
  return R"(bar: "-" is compute alone, "=" is compute that hides communication, "#" is added)";
}

const char* meaning_of(Footnote footnote) {
  switch (footnote) {
    case Footnote::kNoClipping:
      return "needs a loop without gradient clipping";
    case Footnote::kDeferUpdates:
      return "needs the experimental defer_updates";
    case Footnote::kOtherRuntime:
      return "needs another runtime than DDP";
    case Footnote::kBatchNorms:
      return "needs the statistics of batch norms in 16 bits too";
    case Footnote::kFurtherOptions:
      return "has switches that are not its default, which the details list";
    case Footnote::kMixedPrecision:
      break;
  }
  return "has 16-bit weights, which need mixed precision";
}

// In a pipe, a sentence stays on one line, for grep.
std::string hanging(const std::string& start, const std::string& text) {
  if (!terminal_columns()) return start + text + "\n";
  const std::size_t room = output_columns() - start.size();
  return start + join(wrap_words(text, room, room), "\n" + std::string(start.size(), ' ')) + "\n";
}

std::string conditions_block(const Conditions& conditions) {
  std::string text;
  for (const std::string& line :
       {conditions.device, conditions.compute_and_link, conditions.job, conditions.assumed}) {
    if (!line.empty()) text += line + "\n";
  }
  return fit_to_terminal(text);
}

std::string legend_block(const std::set<Term>& terms, const FootnoteNumbers& footnotes) {
  std::string text;
  for (const Term term : terms) text += fmt::format("{}\n", meaning_of(term));
  std::vector<std::string> lines;
  int number = 0;
  for (const Footnote footnote : footnotes.in_order()) {
    const std::string note = fmt::format("[{}] {}", ++number, meaning_of(footnote));
    const bool has_room =
        !lines.empty() && lines.back().size() + 2 + note.size() <= output_columns();
    if (has_room) {
      lines.back() += "; " + note;
    } else {
      lines.push_back(note);
    }
  }
  for (const std::string& line : lines) text += line + "\n";
  return fit_to_terminal(text);
}

std::string verdict_block(const ScreenVerdict& verdict) {
  if (verdict.entries.empty() && verdict.answer.empty()) return "";
  std::size_t width = 0;
  for (const VerdictEntry& entry : verdict.entries) {
    if (entry.subject.size() <= kWidestSubject) width = std::max(width, entry.subject.size());
  }
  std::string text = fit_to_terminal(
      verdict.baseline.empty() ? "Verdict:\n" : "Verdict, against " + verdict.baseline + ":\n");
  for (const std::string& sentence : verdict.answer) text += hanging("  ", sentence);
  for (const VerdictEntry& entry : verdict.entries) {
    const bool is_long = entry.subject.size() > width;
    if (is_long) text += fit_to_terminal("  " + entry.subject + "\n");
    text += hanging(fmt::format("  {:<{}}  ", is_long ? "" : entry.subject, width), entry.finding);
  }
  return text;
}

std::string warnings_block(const Warnings& warnings) {
  std::string text;
  for (const auto& [kind, sentences] : warnings) {
    if (!sentences.empty()) text += hanging("- ", sentences);
  }
  return text.empty() ? "" : "Warnings:\n" + text;
}

std::string advice_block(const ScreenAdvice& advice) {
  std::string text = fit_to_terminal("Advice: " + advice.sentence + "\n");
  if (!advice.code.empty()) text += "\n";
  std::istringstream code(advice.code);
  for (std::string line; std::getline(code, line);)
    text += (line.empty() ? "" : "    " + line) + "\n";
  if (!advice.code.empty() && !advice.conditions.empty()) text += "\n";
  for (const std::string& condition : advice.conditions) text += hanging("- ", condition);
  return text;
}

std::string paths_block(const ScreenPaths& paths) {
  if (paths.long_form.empty()) return paths.files;
  return fmt::format("Details: mergewise report {} --format table\n{}", shell_word(paths.long_form),
                     paths.files);
}

}  // namespace

std::string screen_text(const Screen& screen, const std::string& details) {
  std::vector<std::string> blocks{conditions_block(screen.conditions), details};
  while (blocks.back().ends_with("\n\n")) blocks.back().pop_back();
  std::set<Term> terms;
  FootnoteNumbers footnotes = screen.verdict.footnotes;
  for (const ScreenTable& table : screen.tables) {
    PrintedTable printed = print_table(table, output_columns(), footnotes);
    blocks.push_back(std::move(printed.text));
    terms.merge(printed.terms);
    footnotes = std::move(printed.footnotes);
  }
  blocks.push_back(legend_block(terms, footnotes));
  blocks.push_back(verdict_block(screen.verdict));
  blocks.push_back(warnings_block(screen.warnings));
  if (screen.advice) blocks.push_back(advice_block(*screen.advice));
  blocks.push_back(paths_block(screen.paths));
  std::erase(blocks, "");
  return join(blocks, "\n");
}

}  // namespace mergewise
