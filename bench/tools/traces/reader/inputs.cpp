// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/reader/inputs.hpp"

#include "bench/core/error.hpp"
#include "bench/tools/traces/reader/layers.hpp"
#include "bench/tools/traces/reader/origins.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace mergewise::detail {
namespace {

/// The count is a double, since the sizes are not yet checked and could overflow.
double element_count(const TraceShape& shape) {
  return std::ranges::fold_left(shape, 1.0, [](double count, std::int64_t size) {
    return count * static_cast<double>(size);
  });
}

std::set<TraceShape> weight_shapes(const TraceEvents& events, const TracePass& pass) {
  std::set<TraceShape> shapes;
  for (const TraceOp* op : pass.forward) {
    const LayerArguments layer = layer_arguments(events, *op);
    shapes.insert_range(layer.weights);
  }
  return shapes;
}

/// Returns the most common first dimension of the gradients that the backward functions receive.
/// Functions that only transpose, cast or view a weight are ignored.
std::int64_t usual_first_size(const TraceEvents& events, const TracePass& pass) {
  const std::set<TraceShape> weights = weight_shapes(events, pass);
  std::map<std::int64_t, int> counts;
  for (const TraceOp* node : pass.nodes) {
    const auto inputs = events.inputs_of(*node);
    if (inputs.empty() || inputs.front().empty()) continue;
    const std::string& name = events.name_of(*node);
    if (bare_name(name) == "T" || (only_reshapes(name) && weights.contains(inputs.front())))
      continue;
    ++counts[inputs.front().front()];
  }
  const auto most = std::ranges::max_element(
      counts, [](const auto& a, const auto& b) { return a.second < b.second; });
  return most == counts.end() ? 0 : most->first;
}

/// Returns the shapes that the optimizer updates. Returns none if the optimizer is not in the
/// trace, or works on lists of tensors.
std::set<TraceShape> updated_shapes(const TraceEvents& events) {
  std::set<TraceShape> shapes;
  for (const TraceOp& addition : events.additions) {
    const std::size_t begun = begun_by(events.updates, addition.start);
    if (begun == 0 || events.updates[begun - 1].end < addition.start) continue;
    if (const auto inputs = events.inputs_of(addition); !inputs.empty() && !inputs[0].empty()) {
      shapes.insert(inputs[0]);
    }
  }
  return shapes;
}

/// Judges the gradients of one pass by their shapes, since a trace does not identify tensors.
class InputFinder {
 public:
  InputFinder(const TraceEvents& events, const TracePass& pass, const std::set<TraceShape>& updated,
              std::int64_t batch)
      : events_(events),
        updated_(updated),
        first_(*pass.forward.front()),
        batch_(batch),
        usual_(usual_first_size(events, pass)),
        shapes_(shapes_of(events, pass)),
        origins_(gradient_origins(events, pass)),
        weights_(weight_shapes(events, pass)) {
    if (events.name_of(first_).starts_with("aten::") && !events.inputs_of(first_).empty()) {
      first_input_ = events.inputs_of(first_).front();
    }
    for (std::size_t i = 0; i < shapes_.size(); ++i)
      by_call_[{origins_[i].call, shapes_[i]}].push_back(i);
    all_others_updated_ =
        !updated.empty() && std::ranges::all_of(shapes_, [&](const TraceShape& shape) {
          return shape.empty() || begins_with_batch(shape) || updated.contains(shape);
        });
  }

  [[nodiscard]] bool is_input(std::size_t gradient) const {
    const TraceShape& shape = shapes_[gradient];
    if (!begins_with_batch(shape)) return false;
    if (weights_.contains(shape)) return is_data_of_its_layer(gradient);
    if (updated_.contains(shape)) return false;
    return all_others_updated_ || is_data_of_its_layer(gradient) || is_like_the_first(gradient);
  }

  /// For a gradient that is kept, returns whether nothing proves that it belongs to a parameter.
  [[nodiscard]] bool is_doubtful(std::size_t gradient) const {
    const TraceShape& shape = shapes_[gradient];
    return begins_with_batch(shape) && shape.front() > 1 && !weights_.contains(shape) &&
           !updated_.contains(shape);
  }

  [[nodiscard]] std::string shape_text(std::size_t gradient) const {
    return fmt::format("[{}]", fmt::join(shapes_[gradient], ", "));
  }

 private:
  /// Linear layers see a batch of sequences as one row for each token.
  [[nodiscard]] bool begins_with_batch(const TraceShape& shape) const {
    // Attention transposes a batch of sequences, so most gradients begin with the sequence length.
    if (shape.size() == 3 && shape == first_input_ && shape[1] == usual_) return true;
    return shape.size() > 1 &&
           (shape.front() == batch_ || shape.front() == usual_ ||
            element_count({shape.begin(), shape.end() - 1}) == static_cast<double>(usual_));
  }

  [[nodiscard]] bool is_data_of_its_layer(std::size_t gradient) const {
    const TraceShape& shape = shapes_[gradient];
    const GradientOrigin& origin = origins_[gradient];
    if (origin.call == nullptr) return false;
    const LayerArguments layer = layer_arguments(events_, *origin.call);
    if (layer.data != shape) return false;
    // A linear layer's weight gets its gradient through a transposition, never from the matmul.
    if (events_.name_of(*origin.call) == "aten::linear" &&
        bare_name(events_.name_of(*origin.last)) == "Addmm") {
      return true;
    }
    // Where data and weight have one shape and both get a gradient, that of the data comes first.
    const auto& alike = by_call_.at({origin.call, shape});
    return gradient == alike.front() &&
           std::ssize(alike) > std::ranges::count(layer.weights, shape);
  }

  /// At batch 1 a learned token or position looks just like a sample, and is kept.
  [[nodiscard]] bool is_like_the_first(std::size_t gradient) const {
    const TraceShape& shape = shapes_[gradient];
    const auto& alike = by_call_.at({origins_[gradient].call, shape});
    if (first_input_.empty() || shape.front() == 1 || shape.front() != first_input_.front())
      return false;
    if (origins_[gradient].call != &first_) {
      // A second batch, as of a gradient penalty, may be flattened before its first layer.
      const TraceOp* last = origins_[gradient].last;
      return last != nullptr && bare_name(events_.name_of(*last)) == "View" &&
             element_count(shape) == element_count(first_input_);
    }
    const auto inputs = events_.inputs_of(first_);
    const std::string& name = events_.name_of(first_);
    const bool matmul = name.ends_with("mm") || name == "aten::matmul";
    // Layers written by hand begin with their weight as well: w.t(), or w @ x.
    if (name == "aten::t" || name == "aten::numpy_T" || (matmul && shape.front() != batch_))
      return false;
    const auto factors = matmul ? std::count(inputs.begin() + 1, inputs.end(), shape) : 0;
    return shape == first_input_ && gradient == alike.front() && std::ssize(alike) > factors;
  }

  const TraceEvents& events_;
  const std::set<TraceShape>& updated_;
  const TraceOp& first_;
  std::int64_t batch_;
  std::int64_t usual_;
  std::vector<TraceShape> shapes_;
  std::vector<GradientOrigin> origins_;
  std::set<TraceShape> weights_;
  TraceShape first_input_;
  std::map<std::pair<const TraceOp*, TraceShape>, std::vector<std::size_t>> by_call_;
  bool all_others_updated_ = false;
};

/// Returns the first operation's first input that is not a parameter. If that operation only
/// prepares weights, or its data has a weight's shape, this returns the first layer's data.
std::pair<const TraceOp*, TraceShape> first_input(const TraceEvents& events,
                                                  const TracePass& pass) {
  const auto shapes = shapes_of(events, pass);
  const std::set<TraceShape> parameters(shapes.begin(), shapes.end());
  const TraceOp* first = pass.forward.front();
  for (const TraceShape& shape : events.inputs_of(*first)) {
    if (!shape.empty() && shape.front() > 0 && !parameters.contains(shape)) return {first, shape};
  }
  for (const TraceOp* op : pass.forward) {
    if (const TraceShape data = layer_arguments(events, *op).data; !data.empty()) return {op, data};
  }
  return {first, {}};
}

}  // namespace

void leave_out_inputs(const TraceEvents& events, std::vector<TracePass>& passes, std::int64_t batch,
                      std::vector<std::string>& notes) {
  const std::set<TraceShape> updated = updated_shapes(events);
  std::set<std::string> inputs;
  std::set<std::string> doubtful;
  for (TracePass& pass : passes) {
    const InputFinder finder(events, pass, updated, batch);
    std::vector<const TraceOp*> parameters;
    for (std::size_t i = 0; i < pass.gradients.size(); ++i) {
      if (finder.is_input(i)) {
        inputs.insert(finder.shape_text(i));
      } else {
        if (finder.is_doubtful(i)) doubtful.insert(finder.shape_text(i));
        parameters.push_back(pass.gradients[i]);
      }
    }
    pass.gradients = std::move(parameters);
  }
  const auto only_inputs = [](const TracePass& pass) { return pass.gradients.empty(); };
  if (!std::ranges::all_of(passes, only_inputs) && std::erase_if(passes, only_inputs) > 0) {
    notes.emplace_back("backward passes for an input alone do not count as iterations");
  }
  if (!doubtful.empty()) {
    notes.push_back(
        fmt::format("counted as a parameter, but may be an input that needs a gradient, so compare "
                    "the total with your model's: {}",
                    fmt::join(doubtful, ", ")));
  }
  if (inputs.empty()) return;
  notes.push_back(fmt::format("left out as an input that needs a gradient, not a parameter: {}",
                              fmt::join(inputs, ", ")));
}

std::int64_t batch_of(const TraceEvents& events, const TracePass& pass, const std::string& where,
                      std::vector<std::string>& notes) {
  if (events.sizes_from_copies) {
    notes.emplace_back(
        "without shapes the batch size is not known, and is written as 1: give it with --batch N "
        "before you scale the times to another batch");
    return 1;
  }
  const std::int64_t usual = usual_first_size(events, pass);
  const auto [op, shape] = first_input(events, pass);
  if (shape.empty() || shape.front() != usual) {
    throw InputError(fmt::format(
        "{}: does not tell the batch size (the data that goes into its first operation, {}, does "
        "not begin with the size that most gradients begin with, {}): say it: --batch N",
        where, events.name_of(*op), usual));
  }
  notes.push_back(
      fmt::format("batch {} is the first dimension of what goes into the first operation ({} of "
                  "[{}]) and of most gradients; --batch overrides it",
                  usual, events.name_of(*op), fmt::join(shape, ", ")));
  return usual;
}

}  // namespace mergewise::detail
