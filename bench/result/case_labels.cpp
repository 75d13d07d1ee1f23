// SPDX-License-Identifier: Apache-2.0
#include "bench/result/case_labels.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/plan/deferral.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace mergewise {

std::string ratio_text(double value) {
  return value < 0.1 ? fmt::format("{:.2g}", value) : fixed(value, value < 100 ? 2 : 0);
}

std::string workload_label(const CaseRecord& record) {
  std::string label = record.job.model + ", batch " + std::to_string(record.job.batch) +
                      requested_ratio_text(record.job.ratio_fit);
  const std::string compressor = counted_compressor(record.job.ratio_fit);
  if (!compressor.empty() && compressor != "none") label += " of " + compressor;
  if (record.job.grad_dtype == DType::kFloat32) return label;
  return label + ", " + name_of(record.job.grad_dtype) + " gradients";
}

std::string ranks_text(const JobRecord& job) {
  const bool has_stand_ins = job.running_ranks > 0 && job.running_ranks < job.ranks;
  return counted(job.ranks, "rank") +
         (has_stand_ins ? fmt::format(" ({} running)", job.running_ranks) : "");
}

std::string ranks_and_network(const JobRecord& job) {
  std::string text = ranks_text(job);
  const double gbps = job.one_node ? 0 : job.gbps;
  if (job.running_ranks > 0 && !job.cluster.empty())
    return text + ", modeled " + network_title(job.cluster, gbps, job.latency_us);
  if (!job.cluster.empty()) text += ", " + job.cluster;
  return gbps > 0 ? text + fmt::format(" at {:.6g} Gbit/s", gbps) : text;
}

std::string setting_label(const CaseRecord& record) {
  std::string text = workload_label(record);
  if (!record.job.accelerator.empty()) text += ", on " + record.job.accelerator;
  return text + ", " + ranks_and_network(record.job);
}

std::string case_name(const CaseRecord& record, const CaseRow& row) {
  return row.label + (record.set.compressor == "none" ? "" : " with " + record.set.compressor) +
         (is_swept(record) ? " " + record.choice.sweep : "");
}

std::string job_name(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                     std::size_t index) {
  const CaseRecord& record = cases[index];
  const auto differs = [&](auto member) {
    return std::ranges::any_of(verdict.rankings, [&](const JobRanking& ranking) {
      return cases[ranking.cases.front()].job.*member != record.job.*member;
    });
  };
  const bool batches = std::ranges::any_of(verdict.rankings, [&](const JobRanking& ranking) {
    const CaseRecord& other = cases[ranking.cases.front()];
    // A ratio chooses a batch for each counted compressor, and the compressor tells those apart.
    const bool follows_compressor =
        record.job.ratio_fit && record.job.ratio_fit->by_batch &&
        counted_compressor(other.job.ratio_fit) != counted_compressor(record.job.ratio_fit);
    return other.job.model == record.job.model && other.job.batch != record.job.batch &&
           !follows_compressor &&
           requested_ratio(other.job.ratio_fit) == requested_ratio(record.job.ratio_fit);
  });
  std::string name = record.job.model;
  if (batches) name += fmt::format(" at batch {}", record.job.batch);
  if (record.job.ratio_fit) name += fmt::format(" at ratio {}", record.job.ratio_fit->requested);
  if (differs(&JobRecord::accelerator)) name += " on " + record.job.accelerator;
  if (differs(&JobRecord::ranks)) name += " with " + counted(record.job.ranks, "rank");
  if (record.job.cluster.empty()) return name;
  if (differs(&JobRecord::cluster)) name += " of " + record.job.cluster;
  // A flag can give a named network any rate, so its name never stands without one.
  const bool names_network =
      differs(&JobRecord::cluster) && record.job.gbps > 0 && !record.job.one_node;
  if (names_network || differs(&JobRecord::gbps))
    name += fmt::format(" at {:.6g} Gbit/s", record.job.gbps);
  const bool latencies = std::ranges::any_of(verdict.rankings, [&](const JobRanking& ranking) {
    const JobRecord& other = cases[ranking.cases.front()].job;
    return other.cluster == record.job.cluster && other.latency_us != record.job.latency_us;
  });
  if (latencies && record.job.running_ranks > 0)
    name += fmt::format(" with {:.6g} us", record.job.latency_us.value_or(0));
  return name;
}

std::string margin_text(double below, double above, double size, int digits) {
  constexpr double kNotableShare = 0.1;
  constexpr double kLopsided = 1.25;
  const auto [least, most] = std::minmax(below, above);
  if (most <= kNotableShare * size || most <= kLopsided * least) return fixed(most, digits);
  return fmt::format("+{}/-{}", fixed(above, digits), fixed(below, digits));
}

std::string median_text(const Summary& summary, int digits) {
  const auto shown = [&](Nanoseconds time) { return fixed(time / 1e6, digits); };
  if (summary.count < kMinSamplesForInterval) {
    return shown(summary.median) + " (" +
           counted(static_cast<std::int64_t>(summary.count), "sample") + ")";
  }
  return shown(summary.median) + " [" + shown(summary.interval.low) + ", " +
         shown(summary.interval.high) + "]";
}

std::string requested_ratio_text(const std::optional<RatioFit>& fit) {
  return fit ? fmt::format(", comm_ratio {}", fit->requested) : "";
}

std::vector<std::string> adaptation_remarks(const CaseRow& row) {
  std::vector<std::string> remarks;
  if (const auto factor = row.link_slowed_by) {
    remarks.push_back(*factor < 1 ? fmt::format("link sped up {} times", ratio_text(1 / *factor))
                                  : fmt::format("link slowed {} times", ratio_text(*factor)));
  }
  if (row.time_scale.value_or(1) != 1)
    remarks.push_back("layer times scaled by " + ratio_text(row.time_scale.value_or(1)));
  return remarks;
}

std::string actual_ratio_text(const CaseRecord& record, const CaseRow& row) {
  if (!record.set.comm_ratio) return "";
  std::string text = "; ratio " + ratio_text(*record.set.comm_ratio);
  for (const std::string& remark : adaptation_remarks(row)) text += ", " + remark;
  return text;
}

std::string needs_remark(PlanNeeds needs, const CaseRecord& record, const CaseRow& row) {
  if (needs == PlanNeeds::kDdp) return "";
  if (needs_defer_updates(needs, record, row)) return "needs defer_updates";
  return needs == PlanNeeds::kOtherRuntime ? "not for DDP" : "not for DDP, no clipping";
}

std::string tuned_text(const CaseRow& row) {
  std::vector<std::string> options;
  for (const auto& [name, values] : row.tuned) {
    std::vector<std::string> texts;
    for (const OptionValue& value : values) texts.push_back(to_string(value));
    options.push_back(name + "=" + join(texts, "/"));
  }
  return join(options, " ");
}

std::string options_text(const Options& options) {
  std::vector<std::string> texts;
  for (const auto& [name, value] : options.values()) texts.push_back(name + "=" + to_string(value));
  return join(texts, " ");
}

std::string buckets_text(const CaseRow& row) {
  if (row.buckets.empty()) return "-";
  const auto [least, most] = std::ranges::minmax(row.buckets);
  return least == most ? std::to_string(least) : fmt::format("{} to {}", least, most);
}

bool is_notably_slowed(std::optional<double> hidden, std::optional<double> compute_slowdown) {
  constexpr double kLeastPrintedShare = 0.005;
  constexpr double kNotableSlowdown = 0.02;
  return hidden >= kLeastPrintedShare && compute_slowdown > kNotableSlowdown;
}

std::string hidden_text(const CaseRow& row) {
  return hidden_text(row.hidden, row.proven_slowdown());
}

std::string hidden_interval_text(const CaseRow& row) {
  std::string text = hidden_text(row);
  if (const auto& ends = row.hidden_interval) {
    text.insert(text.find('%') + 1,
                fmt::format(" [{:.0f}, {:.0f}]", 100 * ends->low, 100 * ends->high));
  }
  return text;
}

bool has_uncertain_share(const CaseRow& row) {
  constexpr double kWideInterval = 0.1;
  const auto& ends = row.hidden_interval;
  return (ends && ends->high - ends->low > kWideInterval) ||
         row.flags.has(Flag::kUntypicalTimeline);
}

std::string hidden_text(std::optional<double> hidden, std::optional<double> compute_slowdown) {
  if (!hidden) return "-";
  if (!is_notably_slowed(hidden, compute_slowdown)) return percent_text(*hidden, 0);
  return fmt::format("{} (compute {})", percent_text(*hidden, 0),
                     change_text(compute_slowdown.value_or(0)));
}

std::string status_remark(const CaseRow& row) {
  return row.status == CaseStatus::kOk ? ""
                                       : fmt::format("{}: {}", name_of(row.status), row.reason);
}

Options fixed_options_beyond_label(const CaseRow& row) {
  Options fixed = row.beyond_label;
  for (const auto& [name, values] : row.tuned) fixed.erase(name);
  return fixed;
}

std::vector<std::string> plan_remarks(const CaseRecord& record, const CaseRow& row) {
  std::vector<std::string> remarks;
  if (row.needs > PlanNeeds::kDdp)
    remarks.push_back(needs_remark(row.needs.value_or(PlanNeeds::kDdp), record, row));
  const Options fixed_options = fixed_options_beyond_label(row);
  if (!fixed_options.values().empty()) remarks.push_back("with " + options_text(fixed_options));
  if (!row.tuned.empty()) remarks.push_back("tuned " + tuned_text(row));
  return remarks;
}

bool needs_defer_updates(PlanNeeds needs, const CaseRecord& record, const CaseRow& row) {
  return needs == PlanNeeds::kOtherRuntime && record.choice.strategy == kDeferredGatherStrategy &&
         !row.replaces_built_in;
}

bool runs_with_defer_updates(const CaseRecord& record, const CaseRow& row) {
  return row.status != CaseStatus::kSkipped && row.needs &&
         needs_defer_updates(*row.needs, record, row);
}

std::string needs_note(PlanNeeds needs, const std::string& strategies) {
  if (needs == PlanNeeds::kDdp) return "";
  return fmt::format(
      "Not for DDP ({}): {}.\n", strategies,
      needs == PlanNeeds::kOtherRuntime
          ? "such a plan needs another runtime, which can clip by the global norm"
          : "the optimizer must update bucket by bucket, which rules out clipping by "
            "the global norm");
}

std::string no_runtime_note(const std::string& strategies) {
  return fmt::format("No runtime of ours follows a compressed plan with an order ({}).\n",
                     strategies);
}

std::string search_limit_note(const std::string& strategies) {
  return fmt::format(
      "The search for the optimum reached its limit ({}), so the plan is within 1 % of the best "
      "one "
      "found, which may not be the optimum.\n",
      strategies);
}

std::string plan_notes(std::span<const CaseRecord> cases, std::span<const CaseRow> rows) {
  const auto strategies_with = [&](const auto& applies) {
    std::set<std::string> strategies;
    for (std::size_t i = 0; i < cases.size(); ++i) {
      if (applies(cases[i], rows[i])) strategies.insert(cases[i].choice.strategy);
    }
    return join(std::vector(strategies.begin(), strategies.end()));
  };
  std::string text;
  for (const PlanNeeds needs : {PlanNeeds::kOtherRuntime, PlanNeeds::kNoClipping}) {
    const std::string strategies =
        strategies_with([&](const CaseRecord& record, const CaseRow& row) {
          return row.needs == needs && !needs_defer_updates(needs, record, row);
        });
    if (!strategies.empty()) text += needs_note(needs, strategies);
  }
  if (!strategies_with(runs_with_defer_updates).empty()) text += kDeferUpdatesNote;
  const std::string deferring = strategies_with([](const CaseRecord& record, const CaseRow& row) {
    return row.needs == PlanNeeds::kNoClipping && record.set.compressor != "none";
  });
  if (!deferring.empty()) text += no_runtime_note(deferring);
  const auto with_flag = [&](Flag flag) {
    return strategies_with(
        [&](const CaseRecord& /*record*/, const CaseRow& row) { return row.flags.has(flag); });
  };
  if (!with_flag(Flag::kWithoutZeroWaits).empty()) text += fmt::format("{}.\n", kZeroWaitsLeftOut);
  const std::string limited = with_flag(Flag::kSearchLimit);
  return limited.empty() ? text : text + search_limit_note(limited);
}

std::string bound_label(const CaseRecord& record) {
  if (record.set.compressor != "none") return "bound of these messages";
  return fmt::format("bound of {} all-reduces", name_of(record.job.grad_dtype));
}

std::string bound_line(std::optional<Nanoseconds> bound_ns, const std::string& compressor) {
  if (!bound_ns) return "";
  return fmt::format("Bound: no schedule {} is predicted to give a step below {}.\n",
                     compressor == "none" ? "of uncompressed all-reduces" : "with " + compressor,
                     *bound_ns < 1e7 ? human_time(*bound_ns) : fixed(*bound_ns / 1e6, 1) + " ms");
}

std::string bound_lines(std::span<const CaseRecord> cases, std::span<const JobRanking> rankings) {
  std::string text;
  for (const JobRanking& ranking : rankings) {
    const CaseRecord& first = cases[ranking.cases.front()];
    const bool goes_beyond_ddp = std::ranges::any_of(ranking.cases, [&](std::size_t index) {
      return is_bounded(cases[index]) && cases[index].planned.needs != PlanNeeds::kDdp;
    });
    const bool matters = text.empty() || ranking.compressor == "none" || goes_beyond_ddp;
    if (matters && first.job.ranks > 1) text += bound_line(ranking.bound_ns, ranking.compressor);
  }
  return text;
}

std::string densities_text(std::span<const CaseRecord> cases, std::span<const CaseRow> rows) {
  std::vector<std::string> sentences;
  for (std::size_t i = 0; i < cases.size(); ++i) {
    if (!rows[i].default_density) continue;
    std::string sentence =
        fmt::format("`{}` means density={}.", cases[i].set.compressor, *rows[i].default_density);
    add_if_new(sentences, std::move(sentence));
  }
  return join(sentences, " ");
}

}  // namespace mergewise
