// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/rows.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/compressor_spec.hpp"
#include "bench/core/error.hpp"
#include "bench/core/median.hpp"
#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/plan/messages.hpp"
#include "bench/plan/min_latency.hpp"
#include "bench/result/one_speed.hpp"
#include "bench/result/trust.hpp"
#include "bench/result/untimed.hpp"
#include "bench/stats/student.hpp"
#include "bench/stats/trimmed_mean.hpp"
#include "bench/strategies/ddp.hpp"
#include "bench/strategies/dtype_option.hpp"
#include "bench/strategies/mergecomp.hpp"
#include "bench/strategies/registry.hpp"
#include "bench/strategies/size_search.hpp"
#include "bench/verdict/baseline.hpp"
#include "bench/verdict/job_rankings.hpp"
#include "bench/verdict/scaling.hpp"
#include "bench/verdict/stalled_steps.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <numbers>
#include <utility>

namespace mergewise {
namespace {

// PyTorch truncates a cap to whole bytes, and a config rounds it.
std::optional<double> short_mebibytes(const OptionValue& value) {
  const auto* bytes = std::get_if<std::int64_t>(&value);
  if (bytes == nullptr) return std::nullopt;
  const double rounded = std::round(1e3 * static_cast<double>(*bytes) / kMebibyte) / 1e3;
  if (std::abs(rounded * kMebibyte - static_cast<double>(*bytes)) >= 1) return std::nullopt;
  return rounded;
}

std::string option_text(const std::string& name, const OptionValue& value) {
  const auto* bytes = name.ends_with("_bytes") ? std::get_if<std::int64_t>(&value) : nullptr;
  if (bytes == nullptr || *bytes == 0) return to_string(value);
  if (const auto size = short_mebibytes(value)) return fmt::format("{}MiB", *size);
  return *bytes % 1024 == 0 ? fmt::format("{}KiB", *bytes / 1024) : to_string(value);
}

// DDP's three options for its caps become PyTorch's one argument, or none for its default.
Options as_in_pytorch(const CaseChoice& choice) {
  Options options = choice.options;
  if (choice.strategy != "ddp" || !options.contains("cap_bytes") ||
      !options.contains("first_cap_bytes"))
    return options;
  const OptionValue cap = options.values().at("cap_bytes");
  const bool is_automatic = options.is_word("first_cap_bytes", "auto");
  std::optional<double> size = short_mebibytes(cap);
  if (options.contains("caps")) {
    const std::vector<Bytes> caps = parse_size_list(to_string(options.values().at("caps")), "caps");
    size = caps.size() == 1 ? short_mebibytes(caps.front()) : std::nullopt;
    if (size) options.erase("caps");
  } else if (is_automatic && size == 25) {
    size.reset();
  } else if (!size || !(is_automatic || options.values().at("first_cap_bytes") == cap)) {
    return options;
  }
  options.erase("cap_bytes");
  options.erase("first_cap_bytes");
  if (size) options.set("bucket_cap_mb", *size);
  return options;
}

Options differing_options(Options own, const std::vector<const Options*>& all) {
  for (const auto& [name, value] : std::map(own.values())) {
    const auto is_equal = [&key = name, &given = value](const Options* other) {
      return other->contains(key) && other->values().at(key) == given;
    };
    const bool is_always_shown =
        name == "bucket_cap_mb" || (name == detail::kParamDtype && !own.is_word(name, "fp32"));
    if (!is_always_shown && std::ranges::all_of(all, is_equal)) own.erase(name);
  }
  return own;
}

// Built-in strategies always record their options, and a command has none.
bool takes_built_in_name(const CaseChoice& choice) {
  return extends_robust(as_id(choice.strategy)) && choice.options.values().empty();
}

// `shown` are the case's options as a label would have them.
Options options_beyond_label(const CaseChoice& choice, const CaseRow& row, Options shown) {
  const bool is_built_in = std::ranges::contains(strategy_ids(), choice.strategy);
  if (!is_built_in || row.replaces_built_in) return {};
  const Options defaults = resolve(make_strategy(choice.strategy)->options(), {});
  const Options named = choice.named_options.value_or(choice.options);
  for (const auto& [name, value] : std::map(shown.values())) {
    const bool is_default = defaults.contains(name) && defaults.values().at(name) == value;
    // A label shows every type of the weights but fp32.
    const bool is_in_label = row.swept.contains(name) || name == detail::kParamDtype;
    if (!named.contains(name) || is_default || is_in_label) shown.erase(name);
  }
  return shown;
}

// A paper's own search keeps its plain label beside an extension that searches in another way.
bool are_of_one_sweep(const CaseChoice& one, const CaseChoice& other) {
  const bool are_two_methods = extends_published_rule(one) != extends_published_rule(other) &&
                               one.options.contains(kSearch) != other.options.contains(kSearch);
  return one.strategy == other.strategy && !are_two_methods;
}

// The cases are those of one job and compressor.
void add_labels(std::span<const CaseChoice> set, std::span<CaseRow> rows) {
  std::vector<Options> shown;
  for (const CaseChoice& choice : set) shown.push_back(as_in_pytorch(choice));
  for (std::size_t i = 0; i < set.size(); ++i) {
    CaseRow& row = rows[i];
    row.replaces_built_in = takes_built_in_name(set[i]);
    row.label = set[i].strategy + (row.replaces_built_in ? " (command)" : "");
    row.is_default = is_default_ddp(set[i]) && !set[i].options.is_word("unit", "layer");
    if (row.is_default) continue;
    std::vector<const Options*> as_shown;
    std::vector<const Options*> as_stored;
    // A config may spell one cap in two ways, and its cases still need two labels.
    bool is_ambiguous = false;
    for (std::size_t other = 0; other < set.size(); ++other) {
      if (!are_of_one_sweep(set[other], set[i])) continue;
      as_shown.push_back(&shown[other]);
      as_stored.push_back(&set[other].options);
      is_ambiguous |= shown[other] == shown[i] && set[other].options != set[i].options;
    }
    row.swept = is_ambiguous ? differing_options(set[i].options, as_stored)
                             : differing_options(shown[i], as_shown);
    // The bare label `ddp` always means PyTorch's default.
    if (row.swept.values().empty() && set[i].strategy == "ddp") {
      Options defaults = resolve(Ddp().options(), {});
      defaults.set("first_cap_bytes", std::string("auto"));
      row.swept = differing_options(shown[i], {&defaults});
    }
    for (const auto& [name, value] : row.swept.values())
      row.label += " " + name + "=" + option_text(name, value);
    if (extends_published_rule(set[i])) row.label += " (extended)";
    row.beyond_label = options_beyond_label(set[i], row, shown[i]);
  }
}

// A compressor has a column of its own in every table, so its options stay out of the label.
void add_swept_compressors(std::span<const CaseRecord> cases, std::span<CaseRow> rows) {
  std::map<std::string, ChoiceConfig> by_label;
  for (const CaseRecord& record : cases) by_label.try_emplace(record.set.compressor);
  std::map<std::string, std::vector<const Options*>> by_id;
  for (auto& [label, compressor] : by_label) {
    std::string text = label;
    std::ranges::replace(text, ' ', ',');
    try {
      compressor = parse_compressor(text);
    } catch (const InputError&) {
      continue;  // The result may come from a later release, which has other compressors.
    }
    compressor.options = stored_options(compressor.id, compressor.options);
    by_id[compressor.id].push_back(&compressor.options);
  }
  for (std::size_t i = 0; i < cases.size(); ++i) {
    const ChoiceConfig& own = by_label.at(cases[i].set.compressor);
    const Options swept = differing_options(own.options, by_id[own.id]);
    for (const auto& [name, value] : swept.values()) rows[i].swept.set(name, value);
    if (!own.options.contains("density")) continue;
    const double density = own.options.number("density");
    if (density == stored_options(own.id, {}).number("density")) rows[i].default_density = density;
  }
}

bool has_corrected_shares(const CaseRecord& record) {
  return record.timed.corrected && !record.timed.corrected->hidden_shares.empty();
}

// The case must have a breakdown.
const std::vector<double>& hidden_shares_of(const CaseRecord& record) {
  return has_corrected_shares(record) ? record.timed.corrected.value().hidden_shares
                                      : record.recorded.breakdown.value().hidden_shares;
}

std::optional<double> hidden_share(const CaseRecord& record, VerdictBasis basis) {
  if (basis == VerdictBasis::kPredicted) {
    const PredictedParts& step = record.predicted.parts;
    if (step.busy_ns <= 0) return std::nullopt;
    return std::max(0.0, 1 - step.exposed_ns / step.busy_ns);
  }
  const auto& parts = record.recorded.breakdown;
  if (!is_timed(record) || sends_nothing(record.outcome.flags) || !parts || !(parts->busy_ns > 0))
    return std::nullopt;
  return has_corrected_shares(record) ? median(hidden_shares_of(record))
                                      : parts->hidden_ns / parts->busy_ns;
}

// The case must have a hidden share.
std::optional<Interval> hidden_interval(const StepEvidence& evidence, std::size_t index) {
  const VerdictBasis basis = evidence.basis();
  if (basis == VerdictBasis::kPredicted) return std::nullopt;
  if (basis == VerdictBasis::kMeasured)
    return median_interval(hidden_shares_of(evidence.cases()[index]));
  const auto noise = evidence.mean_of({index}, [](const CaseRecord& record) {
    const std::vector<double>& shares = hidden_shares_of(record);
    return shares.empty() ? 0 : trimmed_mean(shares).variance;
  });
  Interval interval =
      evidence
          .interval_of(
              index, [&](const CaseRecord& record) { return hidden_share(record, basis); },
              noise.value())
          .value();
  interval.low = std::max(interval.low, 0.0);
  interval.high = std::min(interval.high, 1.0);
  return interval;
}

std::optional<double> slowdown_share(const CaseRecord& record, VerdictBasis basis) {
  if (!(record.compute_alone_ns > 0)) return std::nullopt;
  if (basis == VerdictBasis::kPredicted) {
    if (record.predicted.parts.busy_ns <= 0) return std::nullopt;
    return record.predicted.parts.slowdown_ns / record.compute_alone_ns.value();
  }
  if (!is_timed(record) || sends_nothing(record.outcome.flags) ||
      !record.recorded.compute_slowdown_ns)
    return std::nullopt;
  return *record.recorded.compute_slowdown_ns / record.compute_alone_ns.value();
}

// The slowdown is the difference of two medians, which vary as that of compute alone does.
double slowdown_margin(const StepEvidence& evidence, std::size_t index) {
  const auto noise = evidence.mean_of({index}, [](const CaseRecord& record) {
    const std::vector<Nanoseconds>& rounds = record.timed.compute_alone_rounds_ns;
    return std::numbers::pi * variance_of(rounds) /
           std::max(static_cast<double>(rounds.size()), 1.0) /
           std::pow(record.compute_alone_ns.value(), 2);
  });
  const auto share = [&](const CaseRecord& record) {
    return slowdown_share(record, evidence.basis());
  };
  if (const auto ends = evidence.interval_of(index, share, noise.value()))
    return (ends->high - ends->low) / 2;
  const std::size_t rounds = evidence.cases()[index].timed.compute_alone_rounds_ns.size();
  return rounds < 2 ? 0 : student_bound(0.05, rounds - 1) * std::sqrt(noise.value());
}

// A real link, the memory or the steps between batches can keep a job from its ratio. Launches that
// miss it on both sides do not average to it.
std::optional<double> missed_ratio(const StepEvidence& evidence, std::size_t index) {
  const auto requested = requested_ratio(evidence.cases()[index].job.ratio_fit);
  double largest_miss = 0.1;
  std::optional<double> farthest;
  for (std::size_t launch = 0; requested && launch < evidence.launches(); ++launch) {
    const auto reached = stated_ratio(evidence.cases(launch)[index]);
    const double miss = std::abs(reached.value_or(*requested) / *requested - 1);
    if (miss <= largest_miss) continue;
    largest_miss = miss;
    farthest = reached;
  }
  return farthest;
}

std::optional<std::pair<double, double>> raw_ratios(const StepEvidence& evidence,
                                                    std::size_t index) {
  std::vector<double> ratios;
  for (std::size_t launch = 0; launch < evidence.launches(); ++launch) {
    if (const auto ratio = evidence.cases(launch)[index].set.comm_ratio) ratios.push_back(*ratio);
  }
  if (ratios.empty() || !evidence.cases()[index].job.ratio_fit) return std::nullopt;
  const auto [least, greatest] = std::ranges::minmax(ratios);
  return std::pair(least, greatest);
}

Estimate step_of(const StepEvidence& evidence, std::size_t index) {
  if (evidence.basis() == VerdictBasis::kPredicted)
    return {.value = evidence.cases()[index].predicted.step_ns};
  if (!evidence.is_timed_in_all_launches(index)) return {};
  const std::optional<Interval> ends = evidence.step_interval(index);
  if (!ends) return {.value = evidence.step(index)};
  return {.value = evidence.step(index), .low = ends->low, .high = ends->high};
}

// On a GPU, the layer times include any gaps that the host left while they were timed.
bool is_mispredicted(const StepEvidence& evidence, std::size_t index) {
  constexpr double kTolerance = 0.1;
  const auto error = evidence.mean_of({index}, [](const CaseRecord& record) {
    const std::string& strategy = record.choice.strategy;
    const bool is_built_in = std::ranges::contains(strategy_ids(), strategy);
    const bool follows_prediction = is_built_in &&
                                    !is_fixed_rule(strategy, record.choice.options) &&
                                    record.planned.probes.empty();
    const bool is_judged = follows_prediction && record.set.compute && record.predicted.step_ns &&
                           is_timed(record) && !sends_nothing(record.outcome.flags);
    return is_judged ? std::optional(*record.predicted.step_ns / record.timed.summary->median - 1)
                     : std::nullopt;
  });
  return error && std::abs(*error) > kTolerance;
}

// A failure is worst, and a case that one launch left out has no pooled time.
int severity(CaseStatus status) {
  if (status == CaseStatus::kFailed) return 3;
  if (status == CaseStatus::kSkipped) return 2;
  return status == CaseStatus::kPartial ? 1 : 0;
}

void add_launch(CaseRow& row, const CaseRecord& record) {
  if (severity(record.outcome.status) > severity(row.status)) {
    row.status = record.outcome.status;
    row.reason = record.outcome.reason;
  }
  row.flags.add(record.outcome.flags);
  row.distrust.add(distrust_causes(record));
  for (const auto& [name, value] : record.planned.tuned.values())
    add_if_new(row.tuned[name], value);
  if (!record.planned.plan.groups.empty())
    add_if_new(row.buckets, bucket_count(record.planned.plan));
  // A large simulation drops its plans, but has their predictions.
  if (!record.planned.plan.groups.empty() || record.predicted.step_ns)
    row.needs = std::max(row.needs.value_or(PlanNeeds::kDdp), record.planned.needs);
}

// A launch without the factor counts as 1, unless none has it.
std::optional<double> mean_factor(const std::vector<double>& factors, std::size_t launches) {
  if (factors.empty()) return std::nullopt;
  if (std::cmp_equal(std::ranges::count(factors, factors[0]), launches)) return factors[0];
  double logs = 0;
  for (const double factor : factors) logs += std::log(factor);
  return std::exp(logs / static_cast<double>(launches));
}

CaseRow unlabeled_row(const StepEvidence& evidence, std::size_t index) {
  CaseRow row{.label = "", .status = CaseStatus::kOk};
  std::vector<double> slowed;
  std::vector<double> scaled;
  for (std::size_t launch = 0; launch < evidence.launches(); ++launch) {
    const CaseRecord& record = evidence.cases(launch)[index];
    add_launch(row, record);
    const auto& fit = record.job.ratio_fit;
    if (fit && changes_link_rate(*fit)) slowed.push_back(fit->slowed->factor);
    if (fit && !fit->by_batch) scaled.push_back(fit->time_scale);
  }
  row.link_slowed_by = mean_factor(slowed, evidence.launches());
  row.time_scale = mean_factor(scaled, evidence.launches());
  row.hidden = evidence.mean_of(
      {index}, [&](const CaseRecord& record) { return hidden_share(record, evidence.basis()); });
  if (row.hidden) row.hidden_interval = hidden_interval(evidence, index);
  row.compute_slowdown = evidence.mean_of(
      {index}, [&](const CaseRecord& record) { return slowdown_share(record, evidence.basis()); });
  if (row.compute_slowdown) row.slowdown_margin = slowdown_margin(evidence, index);
  row.compute_alone_ns = evidence.mean_of({index}, stated_compute);
  row.is_corrected = evidence.cases()[index].timed.corrected.has_value();
  row.comm_ratio = evidence.mean_of({index}, stated_ratio);
  row.raw_ratios = raw_ratios(evidence, index);
  row.step_ns = step_of(evidence, index);
  if (stalling_of(evidence, index)) row.flags.add(Flag::kStalledSteps);
  if (is_mispredicted(evidence, index)) row.flags.add(Flag::kMispredicted);
  row.half_weights = gathers_16_bit_weights(evidence.cases()[index]);
  row.missed_ratio = missed_ratio(evidence, index);
  return row;
}

}  // namespace

std::vector<CaseRow> rows_of(const StepEvidence& evidence) {
  const std::span<const CaseRecord> cases = evidence.cases();
  std::vector<CaseRow> rows;
  for (std::size_t i = 0; i < cases.size(); ++i) rows.push_back(unlabeled_row(evidence, i));
  for (const JobRanking& set : empty_rankings(evidence)) {
    std::vector<CaseChoice> choices;
    for (const std::size_t i : set.cases) choices.push_back(cases[i].choice);
    add_labels(choices, std::span(rows).subspan(set.cases.front(), set.cases.size()));
  }
  add_swept_compressors(cases, rows);
  add_scaling(evidence, rows);
  return rows;
}

std::vector<std::string> labels_of(std::span<const CaseChoice> set) {
  std::vector<CaseRow> rows(set.size());
  add_labels(set, rows);
  std::vector<std::string> labels;
  for (CaseRow& row : rows) labels.push_back(std::move(row.label));
  return labels;
}

}  // namespace mergewise
