// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/advice_text.hpp"

#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/result/result.hpp"
#include "bench/settings/step_text.hpp"
#include "bench/settings/strategy_names.hpp"
#include "bench/tools/advice/advice.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <sstream>

namespace mergewise {
namespace {

using nlohmann::json;

constexpr std::size_t kMaxFullSettings = 3;
constexpr std::size_t kMaxListedSettings = 50;

std::string paragraph(std::vector<std::string> sentences) {
  std::erase(sentences, "");
  if (sentences.empty()) return "";
  return join(wrap_words(join(sentences, " "), output_columns(), output_columns()), "\n") + "\n";
}

// Returns the candidate whose index is under `key`, or null.
const json* candidate_at(const json& setting, const char* key) {
  const json& index = setting.at(key);
  return index.is_null() ? nullptr : &setting.at("candidates").at(index.get<std::size_t>());
}

double advised_saving(const json& setting) {
  const json* advised = candidate_at(setting, "advised");
  const json* baseline = candidate_at(setting, "baseline");
  return advised == nullptr || baseline == nullptr
             ? 0
             : saving(advised->at("step_ns"), baseline->at("step_ns"));
}

// Returns whether the times of the advised setting or of its baseline are distrusted.
bool rests_on_distrusted_times(const json& setting) {
  return std::ranges::any_of(std::array{"advised", "baseline"}, [&](const char* key) {
    const json* candidate = candidate_at(setting, key);
    return candidate != nullptr && !candidate->value("doubts", json::array()).empty();
  });
}

// Nobody should change their training on the evidence of disturbed times. The notes have code too.
json without_distrusted_code(json setting) {
  if (!rests_on_distrusted_times(setting)) return setting;
  if (!setting.at("code").get<std::string>().empty())
    setting["action"] = "There is no code, because these times cannot be trusted.";
  setting["code"] = "";
  setting["notes"] = json::array();
  return setting;
}

json shown_settings(const json& advice) {
  json shown = json::array();
  for (const json& setting : advice.at("settings")) {
    if (!setting.contains("artificial")) shown.push_back(without_distrusted_code(setting));
  }
  return shown;
}

const json& setting_that_gains_most(const json& settings) {
  const auto interest = [](const json& setting) {
    return std::pair(advised_saving(setting), setting.at("outcome") == "undecided");
  };
  return *std::ranges::max_element(
      settings, [&](const json& a, const json& b) { return interest(a) < interest(b); });
}

std::string list_items(const std::vector<std::string>& sentences) {
  std::string text;
  for (const std::string& sentence : sentences) {
    const std::size_t width = output_columns() - 2;
    text += "- " + join(wrap_words(sentence, width, width), "\n  ") + "\n";
  }
  return text;
}

// Returns the action with its code or its table of settings, and a blank line.
std::string action_text(const json& setting) {
  std::string text = paragraph({setting.at("action").get<std::string>()});
  std::istringstream code(setting.at("code").get<std::string>());
  if (!code.str().empty()) text += "\n";
  for (std::string line; std::getline(code, line);)
    text += (line.empty() ? "" : "    " + line) + "\n";
  if (const auto table = setting.find("fsdp_settings"); table != setting.end()) {
    text += "\n" +
            format_table(table->at("header").get<std::vector<std::string>>(),
                         table->at("rows").get<std::vector<std::vector<std::string>>>(), 2) +
            "\n" + list_items(table->at("warnings").get<std::vector<std::string>>());
  }
  return text + "\n";
}

std::string setting_text(const json& setting, AdviceLength length = AdviceLength::kFull) {
  const std::string headline = setting.at("headline");
  const std::string doubt = setting.at("doubt");
  const std::vector<std::string> notes = setting.at("notes");
  if (length == AdviceLength::kBrief || setting.at("candidates").empty())
    return paragraph({"Advice:", headline, doubt}) + list_items(notes) + action_text(setting);
  AdviceTable table{setting.at("header").get<std::vector<std::string>>()};
  for (const json& row : setting.at("rows"))
    table.rows.push_back({std::nullopt, row.at("cells").get<std::vector<std::string>>()});
  const bool predicted = setting.at("candidates").at(0).at("predicted");
  const std::string details =
      list_items(notes) + paragraph({setting.at("assumptions").get<std::string>()});
  return paragraph(
             {predicted ? "Simulated:" : "Measured:", setting.at("title").get<std::string>()}) +
         paragraph({headline}) + paragraph({doubt}) + "\n" + advice_table_text(table) + "\n" +
         action_text(setting) + (details.empty() ? "" : details + "\n");
}

std::string settings_table(const json& settings, AdviceLength length) {
  std::vector<std::vector<std::string>> rows;
  for (const json& setting : settings) {
    std::vector<std::string> row{setting.at("title"),
                                 setting.at("outcome") == "too_large" ? "exceeds memory" : "none",
                                 "", ""};
    if (setting.at("outcome") == "undecided") row[1] = "undecided";
    if (const json* advised = candidate_at(setting, "advised")) {
      row[1] = advised->at("label").get<std::string>() +
               (advised->at("lossy") == true ? " (lossy)" : "");
      const auto strategies = advised->value("strategies", std::vector<std::string>());
      if (setting.at("outcome") == "buckets" && !strategies.empty() &&
          !advised->contains("options") && advised->at("predicted") == true)
        row[1] += " from " + strategy_names(strategies);
      row[2] = step_text(advised->at("step_ns"), advised->at("predicted"));
      row[3] = step_change_text(advised_saving(setting));
    }
    if (!setting.at("doubt").get<std::string>().empty()) row[1] += " (unsure)";
    rows.push_back(std::move(row));
  }
  std::vector<std::string> header{"job", "advice", "step", "change"};
  // A run's own tables have the changes, against each compressor's baseline.
  if (length == AdviceLength::kBrief) header.pop_back();
  for (std::vector<std::string>& row : rows) row.resize(header.size());
  return format_table(header, rows, 2) + "\n";
}

}  // namespace

std::optional<ScreenAdvice> screen_advice(const json& advice) {
  if (advice.is_null()) return std::nullopt;
  const json settings = shown_settings(advice);
  if (settings.empty()) return std::nullopt;
  const json& setting = setting_that_gains_most(settings);
  const std::string outcome = setting.at("outcome");
  const std::string doubt = setting.at("doubt");
  const bool has_distrusted_rival = outcome == "keep" && !doubt.empty();
  if (rests_on_distrusted_times(setting) || has_distrusted_rival)
    return ScreenAdvice{.sentence = "none, because these times cannot be trusted."};
  const std::string action = setting.at("action");
  ScreenAdvice made{.sentence = setting.at("headline"), .code = setting.at("code")};
  if (outcome == "keep") {
    made.sentence = action;
  } else if (outcome != "buckets" && outcome != "compress") {
    made.sentence += " " + action;
  }
  if (settings.size() > 1)
    made.sentence =
        fmt::format("For {}: {}", setting.at("title").get<std::string>(), made.sentence);
  const json* advised = candidate_at(setting, "advised");
  if (advised == nullptr) return made;
  if (advised->at("lossy") == true)
    made.conditions.emplace_back("Compression is lossy, so check your loss.");
  made.conditions.push_back(setting.value("requirements", ""));
  made.conditions.push_back(doubt);
  std::erase(made.conditions, "");
  return made;
}

std::string advice_text(const json& advice, AdviceLength length) {
  if (advice.is_null()) return "";
  const json settings = shown_settings(advice);
  if (settings.empty() && !advice.at("settings").empty())
    return paragraph({advice.at("headline").get<std::string>()}) + "\n";
  if (settings.size() == 1) return setting_text(settings[0], length);
  std::string text;
  if (settings.empty() || (length == AdviceLength::kFull && settings.size() <= kMaxFullSettings)) {
    for (const json& setting : settings) text += setting_text(setting);
    return text;
  }
  if (settings.size() <= kMaxListedSettings) text = settings_table(settings, length);
  const json& largest = setting_that_gains_most(settings);
  if (length == AdviceLength::kBrief) {
    if (advised_saving(largest) <= 0) return text;
    return text +
           paragraph({"The result has the advice for each job. It gains most on",
                      largest.at("title").get<std::string>() + "."}) +
           action_text(largest);
  }
  return paragraph({advice.at("headline").get<std::string>()}) + "\n" + text +
         paragraph({"The result has the advice for each job.",
                    advised_saving(largest) > 0 ? "The advised change saves most in this one:"
                                                : "This is one of them:"}) +
         "\n" + setting_text(largest);
}

}  // namespace mergewise
