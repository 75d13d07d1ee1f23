// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/strategy_command.hpp"

#include "bench/core/child_process.hpp"
#include "bench/core/error.hpp"
#include "bench/core/launcher_variables.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/fit.hpp"
#include "bench/loaders/plan_file.hpp"
#include "bench/plan/time_model.hpp"
#include "bench/strategies/given_plan.hpp"
#include "bench/strategies/registry.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <cstring>

namespace mergewise {
namespace {

void check_command_name(const std::string& name, const std::vector<StrategyCommand>& earlier) {
  constexpr std::size_t kLongest = 40;
  const auto is_allowed = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '_' || c == '-' || c == '.';
  };
  if (name.empty() || name.size() > kLongest || !std::ranges::all_of(name, is_allowed)) {
    throw InputError(
        fmt::format("--strategy-command: '{}' is no name, expected up to {} letters, digits, '_', "
                    "'-' and '.' before the '='",
                    excerpt(name), kLongest));
  }
  std::vector<std::string> taken = strategy_ids();
  std::erase_if(taken, extends_robust);  // Users' commands had these names before strategies did.
  taken.insert(taken.end(), {kGivenPlan, "all"});
  for (const StrategyCommand& command : earlier) taken.push_back(as_id(command.name));
  if (std::ranges::contains(taken, as_id(name)))
    throw InputError(fmt::format(
        "--strategy-command: another strategy is called '{}': choose another name", name));
}

std::string how_it_ended(const ChildResult& child, Nanoseconds timeout_ns) {
  switch (child.kind) {
    case ChildResult::Kind::kExited:
      return fmt::format("failed with exit code {}", child.code);
    case ChildResult::Kind::kCrashed:
      return fmt::format("was killed by signal {}", child.code);
    case ChildResult::Kind::kTimedOut:
      return fmt::format("timed out after {} (--strategy-timeout)", human_time(timeout_ns));
    case ChildResult::Kind::kInterrupted:
      return "was interrupted";
    case ChildResult::Kind::kTooMuchOutput:
      return fmt::format("printed more than {}", human_bytes(kMaxChildOutput));
    case ChildResult::Kind::kNotStarted:
      break;
  }
  return fmt::format("could not be started ({})", std::strerror(child.code));
}

// Returns a line that approximates the cost. A table is cut to the sizes that the job's messages
// can have, and a cost that is the best of several lines is first sampled.
LinearCost line_through(const CostModel& cost, Collective collective, const TimeModel& model) {
  const Bytes largest = model.bytes(0, model.tensor_count());
  const WireFormat& wire = model.wire();
  const auto message = [&](Bytes dense) {
    return collective == model.collective() ? wire.wire_bytes(dense, 1) / wire.messages() : dense;
  };
  if (const LinearCost* line = cost.linear()) return *line;
  if (const MeasuredCost* table = cost.measured())
    return fit_robust_line(
        points_for_sizes(*table, message(model.smallest_bucket()), message(largest)));
  MeasuredCost samples;
  for (Bytes bytes = 1024; bytes < 2 * std::max<Bytes>(largest, 2048); bytes *= 2)
    samples.points.emplace_back(bytes, cost(bytes));
  return fit_robust_line(samples);
}

// Returns the profile with a fitted line for each collective, so that a user's rule need not
// understand every form of cost model.
nlohmann::json with_fitted_lines(const Profile& profile) {
  nlohmann::json document = to_json(profile);
  const TimeModel model(profile);
  const auto add = [&](Collective collective, const std::optional<CollectiveCost>& cost) {
    if (!cost) return;
    const LinearCost line = line_through(cost->planning(), collective, model);
    document[name_of(collective)]["fit"] = {
        {"a_ns", std::max(line.a_ns + profile.queueing_ns, 0.0)},
        {"b_ns_per_byte", line.b_ns_per_byte}};
  };
  add(Collective::kAllReduce, profile.all_reduce);
  add(Collective::kAllGather, profile.all_gather);
  add(Collective::kReduceScatter, profile.reduce_scatter);
  add(Collective::kAllToAll, profile.all_to_all);
  return document;
}

std::string last_output(const ChildResult& child) {
  std::vector<std::string> lines = last_lines(child.output, 1);
  std::ranges::move(last_lines(child.errors, 4), std::back_inserter(lines));
  for (std::string& line : lines) line = excerpt(line.substr(line.find_first_not_of(' ')), 200);
  return lines.empty() ? "it printed nothing" : "its last output was `" + join(lines, " | ") + "`";
}

std::vector<std::string> shell_without_launcher(const std::string& command) {
  std::vector<std::string> words{"/usr/bin/env"};
  for (const std::string& name : launcher_variables()) words.insert(words.end(), {"-u", name});
  words.insert(words.end(), {"/bin/sh", "-c", command});
  return words;
}

// Throws InputError if the output is no valid plan.
ReadyPlan printed_plan(const std::string& name, const std::string& output, const Profile& profile) {
  const Collective collective = TimeModel(profile).collective();
  const Node plan = parse_text(output, "stdout", kDataLimits);
  const GivenBuckets buckets = buckets_in(plan, profile.tensors);
  if (!buckets.order.empty() && collective == Collective::kAllToAll)
    return {name, {}, "a plan with an order cannot defer the two rounds of int8 or int4"};
  if (!buckets.deferred.empty()) {
    if (profile.compressor != "none")
      return {name, {}, "a plan with a norm sends uncompressed gradients only"};
    // A skipped case would let the run succeed without the rule for which it was started.
    if (!profile.ranks || !profile.reduce_scatter || !profile.all_gather) {
      return {
          .strategy = name,
          .plan = {},
          .reason =
              "a plan with a norm needs the costs of reduce_scatter and all_gather: add them to "
              "the profile, or run the config with this command, which calibrates them",
          .failed = true};
    }
  }
  ReadyPlan own{name, buckets.plan(name, collective)};
  for (const std::string& note : notes_on_plan_keys(plan))
    own.notes.push_back(fmt::format("strategy '{}': {}", name, note));
  return own;
}

}  // namespace

std::vector<StrategyCommand> parse_strategy_commands(const std::vector<std::string>& texts,
                                                     Nanoseconds timeout_ns) {
  std::vector<StrategyCommand> commands;
  for (const std::string& text : texts) {
    const std::size_t equals = text.find('=');
    if (equals == std::string::npos ||
        text.find_first_not_of(' ', equals + 1) == std::string::npos) {
      throw InputError(fmt::format(
          "--strategy-command: got '{}', expected NAME=COMMAND, such as 'mine=python3 my_rule.py'",
          excerpt(text)));
    }
    std::string name = text.substr(0, equals);
    name.erase(name.find_last_not_of(' ') + 1);
    check_command_name(name, commands);
    commands.push_back({name, text.substr(equals + 1), timeout_ns});
  }
  return commands;
}

void drop_replaced_strategies(std::vector<ChoiceConfig>& strategies,
                              const std::vector<StrategyCommand>& commands) {
  for (const StrategyCommand& command : commands) {
    const auto is_replaced = [&](const ChoiceConfig& choice) {
      return choice.id == as_id(command.name);
    };
    if (std::erase_if(strategies, is_replaced) > 0 && strategies.empty())
      strategies.push_back({kDdpBaseline, {}});
  }
}

ReadyPlan plan_by_command(const StrategyCommand& command, const Profile& profile,
                          const std::function<bool()>& stop_requested,
                          const std::function<void()>& before_printing) {
  std::string input =
      with_fitted_lines(profile).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) +
      "\n";
  const ChildResult child =
      run_program_as_child(shell_without_launcher(command.command),
                           {.deadline = now() + static_cast<Stamp>(command.timeout_ns),
                            .stop_requested = stop_requested,
                            .input = std::move(input),
                            .isolated = true});
  const auto failure = [&](const std::string& what) {
    return ReadyPlan{
        command.name,
        {},
        fmt::format("the command of strategy '{}' {}; {}", command.name, what, last_output(child)),
        true};
  };
  if (!child.succeeded()) return failure(how_it_ended(child, command.timeout_ns));
  try {
    ReadyPlan own = printed_plan(command.name, child.output, profile);
    if (!child.errors.empty()) {
      if (before_printing) before_printing();
      const std::string lines = child.errors.ends_with('\n') ? child.errors : child.errors + "\n";
      std::fwrite(lines.data(), 1, lines.size(), stderr);
    }
    return own;
  } catch (const InputError& error) {
    return failure(
        fmt::format("printed no valid plan ({}), expected only one such as {{\"groups\": [{}]}} on "
                    "its standard output",
                    error.what(), profile.tensors.size()));
  }
}

}  // namespace mergewise
