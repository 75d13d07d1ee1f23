// SPDX-License-Identifier: Apache-2.0
// Defines the interface of a bucketing strategy, which is a pure function from the performance
// model and a set of options to a plan. In these names, a "group" is a bucket and a "border" is a
// possible bucket boundary between two tensors. Tensors are in ready order, which is the order in
// which the backward pass completes them.
#pragma once

#include "bench/core/options.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/plan/time_model.hpp"

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace mergewise {

/// Explains why a strategy did or did not end a bucket between two adjacent tensors. Most
/// strategies compare two quantities, and merge the tensors if the left one is smaller. Some size
/// limits also merge at equality. If nothing was compared, `left` and `right` are empty.
struct Decision {
  std::size_t border = 0;  ///< The number of tensors before the boundary, at least 1.
  bool merged = false;     ///< Whether both tensors are in the same bucket.
  std::string left;        ///< The name or formula of left_value, such as "bytes in the bucket".
  std::string right;       ///< The name or formula of right_value, such as "cap_bytes".
  double left_value = 0;
  double right_value = 0;
  std::string unit;  ///< The unit of both values: "ns" or "bytes".
  std::string why;   ///< A short reason, such as "the bucket has reached its cap".
  friend bool operator==(const Decision&, const Decision&) = default;
};
/// Decisions, sorted by boundary. Boundaries that the strategy did not consider are omitted.
using Decisions = std::vector<Decision>;

/// Times candidate plans for a searching strategy. `mergewise plan` and `mergewise simulate`
/// predict the time with the performance model. `mergewise run` can measure it by running the plan.
class PlanEvaluator {
 public:
  virtual ~PlanEvaluator() = default;
  /// Returns the iteration time of the plan whose buckets end at these increasing tensor counts.
  /// The last count is the number of tensors in the model that Strategy::search() was given. An
  /// implementation need not cache its results.
  [[nodiscard]] virtual Nanoseconds iteration(const std::vector<std::size_t>& ends) = 0;
  /// Returns the relative difference up to which two times count as equal. It is 0 for predictions.
  [[nodiscard]] virtual double noise() const = 0;
};

/// A bucketing algorithm. It is deterministic and uses no clock, I/O or device, so threads may
/// share one object. It keeps no reference to its arguments. Every strategy has the option `unit`,
/// which is "tensor" or "layer". With "layer", consecutive tensors of one layer are treated as a
/// single tensor.
class Strategy {
 public:
  virtual ~Strategy() = default;

  /// Returns the name that configs and the command line use, such as "ddp".
  [[nodiscard]] std::string id() const { return do_id(); }
  /// Returns a one-line description, which `mergewise list` prints.
  [[nodiscard]] std::string summary() const { return do_summary(); }
  /// Returns the options that the strategy accepts, with `unit` last.
  [[nodiscard]] std::vector<OptionSpec> options() const;
  /// Returns the options in the form that results and plan files store. Defaults are filled in,
  /// except for some that are omitted so that the stored options match those of older results. Pass
  /// `given` to plan(), not this result. Throws InputError for an unknown option or an invalid
  /// value.
  [[nodiscard]] Options recorded(const Options& given) const { return do_recorded(given); }
  /// Returns whether the plans for these options are in the search space of the strategy `optimal`.
  /// Other plans may be faster than that of `optimal`. It may throw InputError for invalid options.
  [[nodiscard]] bool within_optimal(const Options& given = {}) const {
    return do_within_optimal() && !do_sends_halves(given);
  }
  /// Returns whether the plans for the default options can be run with real collectives. Otherwise
  /// they can only be simulated.
  [[nodiscard]] bool replayable() const { return do_replayable(); }
  /// Returns why the plans for these options cannot be replayed, or "" if they can. The clause
  /// follows "a replay", as "needs prefetch=all" does. Unless `model` is null, that job counts too.
  /// It may throw InputError for invalid options.
  [[nodiscard]] std::string replay_obstacle(const Options& given,
                                            const TimeModel* model = nullptr) const {
    return do_replay_obstacle(given, model);
  }
  /// Returns whether the strategy times candidate plans, so that search() uses its evaluator.
  [[nodiscard]] bool searches() const { return do_searches(); }
  /// Returns whether it does so with these options, in a run with `search: replay`.
  [[nodiscard]] bool times_candidates(const Options& given) const {
    return searches() && !do_predicts_candidates(given);
  }

  /// Returns the collectives that the plans for these options use. Throws UnsupportedError if the
  /// model compresses gradients and the strategy cannot. It may throw InputError for invalid
  /// options.
  [[nodiscard]] std::vector<Collective> collectives(const TimeModel& model,
                                                    const Options& given = {}) const;

  /// Returns the collectives that the plans use too if the model has their costs. A run should
  /// calibrate them.
  [[nodiscard]] std::vector<Collective> optional_collectives() const {
    return do_optional_collectives();
  }

  /// Fills in the defaults of `given`, and returns a validated plan. Throws InputError for an
  /// unknown option or an invalid value. Throws UnsupportedError if the model lacks something that
  /// the strategy needs, such as a collective's cost, or if the strategy cannot handle the model.
  [[nodiscard]] MergePlan plan(const TimeModel& model, const Options& given) const;
  /// Like plan(), but also returns the decision at each boundary that the strategy considered.
  [[nodiscard]] std::pair<MergePlan, Decisions> explain(const TimeModel& model,
                                                        const Options& given) const;
  /// Like plan(), but `evaluator` times the candidate plans instead of the performance model. It is
  /// used only during this call, and its exceptions propagate. A strategy that does not search
  /// ignores it.
  [[nodiscard]] MergePlan search(const TimeModel& model, const Options& given,
                                 PlanEvaluator& evaluator) const;

 protected:
  /// The arguments of do_plan(). They are valid only during that call.
  struct Task {
    const TimeModel& model;    ///< With `unit: layer`, each of its tensors is a whole layer.
    const Options& options;    ///< Validated, with all defaults filled in.
    PlanEvaluator& evaluator;  ///< Times candidate plans for `model`.
    Decisions* decisions;      ///< Receives the decisions. Null if the caller does not want them.
  };

 private:
  // A strategy overrides these functions, which implement the public ones of the same names.
  // do_options() leaves out the option `unit`.
  [[nodiscard]] virtual std::string do_id() const = 0;
  [[nodiscard]] virtual std::string do_summary() const = 0;
  [[nodiscard]] virtual std::vector<OptionSpec> do_options() const { return {}; }
  [[nodiscard]] virtual Options do_recorded(const Options& given) const {
    return resolve(options(), given);
  }
  [[nodiscard]] virtual bool do_within_optimal() const { return true; }
  [[nodiscard]] virtual bool do_replayable() const { return true; }
  [[nodiscard]] virtual std::string do_replay_obstacle(const Options& /*given*/,
                                                       const TimeModel* /*model*/) const {
    return do_replayable() ? "" : "cannot follow their schedule";
  }
  [[nodiscard]] virtual std::vector<Collective> do_optional_collectives() const { return {}; }
  [[nodiscard]] virtual bool do_searches() const { return false; }
  [[nodiscard]] virtual bool do_predicts_candidates(const Options& /*given*/) const {
    return false;
  }
  /// Returns whether the strategy splits each all-reduce into a reduce-scatter and an all-gather of
  /// uncompressed gradients. `given` may lack the defaults. If this is true, the results of
  /// do_collectives() and do_within_optimal() do not apply.
  [[nodiscard]] virtual bool do_sends_halves(const Options& /*given*/) const { return false; }
  /// Returns the collectives that the plans use. The default is those that the compressor needs.
  [[nodiscard]] virtual std::vector<Collective> do_collectives(const TimeModel& model) const {
    return model.transfer_collectives();
  }
  /// Makes the plan for task.model. The base class maps it back to tensors and validates it.
  [[nodiscard]] virtual MergePlan do_plan(const Task& task) const = 0;

  [[nodiscard]] MergePlan plan_units(const TimeModel& model, const Options& given,
                                     PlanEvaluator* evaluator, Decisions* decisions) const;
};

/// Returns the model that a strategy plans with: a copy of `model`, in which each layer is a single
/// tensor if `complete` has `unit: layer`. `complete` is the strategy's options with their
/// defaults. Use this model to compare a plan with the optimum at the same granularity.
[[nodiscard]] TimeModel model_of_units(const TimeModel& model, const Options& complete);

}  // namespace mergewise
