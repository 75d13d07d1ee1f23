// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/reader/iterations.hpp"

#include "bench/core/error.hpp"
#include "bench/tools/traces/reader/frozen_prefix.hpp"
#include "bench/tools/traces/reader/origins.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>
#include <unordered_set>
#include <utility>

namespace mergewise::detail {
namespace {

/// Finds the forward operations, between `after` and the pass, that created its autograd functions.
/// An operation carries the sequence number that the next function will get, so data loading
/// carries the lowest number too. The last operation with a number created the function.
void find_forward(const TraceEvents& events, Nanoseconds after, TracePass& pass) {
  const auto begin =
      std::lower_bound(events.forward.begin(), events.forward.end(), after,
                       [](const TraceOp& op, Nanoseconds at) { return op.start < at; });
  const TraceOp* loss = nullptr;
  std::vector<const TraceOp*> all;
  for (auto op = begin; op != events.forward.end() && op->start < pass.start; ++op) {
    if (op->sequence < pass.lowest_sequence || op->sequence > pass.highest_sequence) continue;
    all.push_back(&*op);
    if (loss == nullptr || op->sequence >= loss->sequence) loss = &*op;
  }
  const TraceOp* first = nullptr;
  for (const TraceOp* op : all) {
    if (op->thread == loss->thread && (first == nullptr || op->sequence <= first->sequence)) {
      first = op;
    }
  }
  Nanoseconds start = 0;
  for (const TraceOp* op : all) {
    if (op->contains(*first)) {
      start = op->start;
      break;
    }
  }
  for (const TraceOp* op : all) {
    if (op->thread == loss->thread && op->start >= start) pass.forward.push_back(op);
  }
}

bool in_one_step(const TraceEvents& events, const TracePass& first, const TracePass& second) {
  return begun_by(events.steps, first.start) == begun_by(events.steps, second.start);
}

/// Whether it runs functions again that `before` ran (retain_graph). Copies of weights do not
/// count, since autocast keeps them from one micro-batch to the next.
bool shares_forward(const TraceEvents& events, const TracePass& before, const TracePass& pass) {
  if (!in_one_step(events, before, pass)) return false;
  std::unordered_set<std::int64_t> ran;
  const std::uint32_t thread = pass.nodes.front()->forward_thread;
  for (const TraceOp* node : before.nodes) {
    if (node->forward_thread == thread) ran.insert(node->sequence);
  }
  return std::ranges::any_of(pass.nodes, [&](const TraceOp* node) {
    const bool older = pass.forward.empty() || node->sequence < pass.forward.front()->sequence;
    return older && node->forward_thread == thread && ran.contains(node->sequence) &&
           !only_reshapes(events.name_of(*node));
  });
}

void find_forwards(const TraceEvents& events, std::vector<TracePass>& passes) {
  Nanoseconds forwards_begin = std::numeric_limits<Nanoseconds>::lowest();
  find_forward(events, forwards_begin, passes.front());
  for (std::size_t i = 1; i < passes.size(); ++i) {
    const TracePass& before = passes[i - 1];
    TracePass& pass = passes[i];
    find_forward(events, before.end, pass);
    if (shares_forward(events, before, pass)) {
      pass.forward.insert_range(pass.forward.begin(), before.forward);
      pass.earlier_passes = before.earlier_passes + 1;
      pass.earlier_end = before.end;
    } else if (pass.forward.empty()) {
      // Several forward passes can come before the first of their backward passes.
      find_forward(events, forwards_begin, pass);
    } else {
      forwards_begin = before.end;
    }
  }
}

void keep_those_in_steps(const TraceEvents& events, std::vector<TracePass>& passes,
                         std::vector<std::string>& notes) {
  const auto outside = [&](const TracePass& pass) {
    const std::size_t begun = begun_by(events.steps, pass.start);
    return begun == 0 || events.steps[begun - 1].end < pass.start;
  };
  if (std::ranges::all_of(passes, outside)) return;
  if (const auto gone = std::erase_if(passes, outside); gone > 0) {
    notes.push_back(fmt::format("backward passes outside every ProfilerStep are left out: {} of {}",
                                gone, gone + passes.size()));
  }
}

/// How many of its functions are older than the first operation of the trace. Copies of weights
/// do not count, since autocast may have kept them.
std::ptrdiff_t made_before_recording(const TraceEvents& events, const TracePass& pass) {
  const auto first = std::ranges::find_if(events.forward, [&](const TraceOp& op) {
    return pass.forward.empty() || op.thread == pass.forward.front()->thread;
  });
  if (first == events.forward.end()) return std::ssize(pass.nodes);
  return std::ranges::count_if(pass.nodes, [&](const TraceOp* node) {
    return node->forward_thread == pass.nodes.front()->forward_thread &&
           node->sequence < first->sequence && !only_reshapes(events.name_of(*node));
  });
}

/// Returns whether the trace has nothing of the forward pass but the scaling of the loss.
bool has_only_scalars(const TraceEvents& events, const TracePass& pass) {
  return std::ranges::all_of(pass.forward, [&](const TraceOp* op) {
    const auto inputs = events.inputs_of(*op);
    return !inputs.empty() &&
           std::ranges::all_of(inputs, [](const TraceShape& shape) { return shape.empty(); });
  });
}

/// Lightning steps the profiler between the forward and the backward pass, so that its traces begin
/// with the last operations of a forward pass.
void keep_whole_passes(const TraceEvents& events, std::vector<TracePass>& passes,
                       std::vector<std::string>& notes) {
  const auto is_cut = [&](const TracePass& pass) {
    return made_before_recording(events, pass) > 0;
  };
  const auto whole = std::ranges::find_if_not(passes, is_cut);
  if (whole == passes.begin()) return;
  if (whole != passes.end()) {
    notes.push_back(fmt::format(
        "backward passes whose forward pass began before the recording are left out: {} of {}",
        whole - passes.begin(), passes.size()));
    passes.erase(passes.begin(), whole);
  } else if (has_only_scalars(events, passes.front())) {
    passes.front().forward.clear();  // The caller rejects it.
  } else if (2 * made_before_recording(events, passes.back()) >= std::ssize(passes.back().nodes)) {
    notes.emplace_back(
        "most of the forward pass ran before the recording, and is not in the forward time: record "
        "whole steps");
  }
}

/// `starts` are those of the passes that complete no gradient.
void note_grad_calls(const std::vector<Nanoseconds>& starts, const std::vector<TracePass>& passes,
                     std::vector<std::string>& notes) {
  std::size_t inside = 0;
  for (const Nanoseconds start : starts) {
    const auto next = std::ranges::partition_point(
        passes, [&](const TracePass& pass) { return pass.start < start; });
    if (next != passes.end() && next->forward.front()->start < start) ++inside;
  }
  if (inside > 0) {
    notes.emplace_back(
        "a backward pass inside the forward pass (torch.autograd.grad(), as for a gradient "
        "penalty) counts as forward time");
  }
  if (inside < starts.size()) {
    notes.emplace_back(
        "backward passes that complete no parameter's gradient (torch.autograd.grad()) are left "
        "out, so a real step takes longer");
  }
}

void require_equal(const TraceEvents& events, const std::vector<TracePass>& passes,
                   const std::string& where) {
  const auto first = shapes_of(events, passes.front());
  for (std::size_t i = 1; i < passes.size(); ++i) {
    const auto other = shapes_of(events, passes[i]);
    if (other == first) continue;
    const auto differ =
        std::mismatch(first.begin(), first.end(), other.begin(), other.end()).first - first.begin();
    const bool one_step = passes[i].earlier_passes > 0 ||
                          (!events.steps.empty() && in_one_step(events, passes[i - 1], passes[i]));
    throw InputError(fmt::format(
        "{}: {} complete different parameters (pass 1 has {}, pass {} has {}, the {}. is the first "
        "that differs), expected the same ones in the same order: {}",
        where, one_step ? "several backward passes of one step" : "its backward passes",
        first.size(), i + 1, other.size(), differ + 1,
        one_step ? "add up losses and penalties for one backward(), and record each model of a "
                   "GAN by itself"
                 : "record whole steps of one model (schedule() and step() of torch.profiler)"));
  }
}

void keep_last_of_each_forward(std::vector<TracePass>& passes, std::vector<std::string>& notes) {
  std::vector<TracePass> kept;
  int max_earlier = 0;
  for (TracePass& pass : passes) {
    max_earlier = std::max(max_earlier, pass.earlier_passes);
    if (pass.earlier_passes > 0 && !kept.empty() && kept.back().forward[0] == pass.forward[0]) {
      kept.pop_back();
    }
    kept.push_back(std::move(pass));
  }
  passes = std::move(kept);
  if (max_earlier == 0) return;
  notes.push_back(
      fmt::format("a step has {} backward passes over one forward pass: gradients are ready in the "
                  "last one, and all before it counts as forward time",
                  max_earlier + 1));
}

/// Lightning runs a step's last micro-batch as the optimizer's closure.
bool is_in_update(const TraceEvents& events, const TracePass& pass) {
  const std::size_t begun = begun_by(events.updates, pass.start);
  return begun > 0 && pass.start < events.updates[begun - 1].end;
}

/// Returns the most common number of passes per step, since a recording can begin and end within a
/// step. The optimizer's steps take precedence, because users also call the profiler's step() after
/// each micro-batch.
std::size_t passes_per_step(const TraceEvents& events, const std::vector<TracePass>& passes) {
  const auto& boundaries = events.updates.empty() ? events.steps : events.updates;
  if (boundaries.empty()) return 1;
  std::map<std::size_t, std::size_t> by_step;
  for (const TracePass& pass : passes) {
    ++by_step[begun_by(boundaries, pass.start) - (is_in_update(events, pass) ? 1 : 0)];
  }
  std::map<std::size_t, std::size_t> by_length;
  for (const auto& [step, length] : by_step) by_length[length] += length;
  return std::max_element(by_length.rbegin(), by_length.rend(),
                          [](const auto& a, const auto& b) { return a.second < b.second; })
      ->first;
}

}  // namespace

std::vector<TracePass> training_passes(const TraceEvents& events, const std::string& where,
                                       std::vector<std::string>& notes) {
  std::vector<TracePass> passes;
  std::vector<Nanoseconds> grad_calls;
  for (TracePass& pass : find_passes(events, where)) {
    if (pass.gradients.empty()) {
      grad_calls.push_back(pass.start);
    } else {
      passes.push_back(std::move(pass));
    }
  }
  find_forwards(events, passes);
  keep_those_in_steps(events, passes, notes);
  keep_whole_passes(events, passes, notes);
  for (std::size_t i = 0; i < passes.size(); ++i) {
    if (passes[i].forward.empty()) {
      throw InputError(fmt::format("{}: the forward pass of its backward pass {} is not in it{}",
                                   where, i + 1, kRecordingHint));
    }
  }
  find_frozen_prefixes(events, passes, notes);
  note_grad_calls(grad_calls, passes, notes);
  return passes;
}

void make_iterations(const TraceEvents& events, std::vector<TracePass>& passes,
                     const std::string& where, std::vector<std::string>& notes) {
  require_equal(events, passes, where);
  keep_last_of_each_forward(passes, notes);
  if (const std::size_t count = passes_per_step(events, passes); count > 1) {
    const bool part = events.updates.size() == 1 && is_in_update(events, passes.back());
    notes.push_back(
        fmt::format("{0} backward passes a step, each with a forward pass of its own: batch and "
                    "times are those of one, so say `accumulation: {0}` in the config{1}",
                    count, part ? " (or more: the trace may hold only the end of a step)" : ""));
  }
}

}  // namespace mergewise::detail
