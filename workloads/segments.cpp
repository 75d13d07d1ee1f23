// SPDX-License-Identifier: Apache-2.0
#include "workloads/segments.hpp"

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>

namespace mergewise {
namespace {

// The later layers of a module have names such as "layers.3:2".
std::string enclosing_block(std::string name, const std::set<std::string>& blocks) {
  while (!name.empty() && !blocks.contains(name)) {
    const std::size_t end = name.find_last_of(".:");
    name.resize(end == std::string::npos ? 0 : end);
  }
  return name;
}

// The first run is the root's, even if it has no layer.
std::vector<LayerRun> runs_of_blocks(const Model& model, const std::set<std::string>& blocks) {
  std::vector<LayerRun> runs(1);
  runs[0].begin = runs[0].end = model.layers.size();
  for (std::size_t layer = model.layers.size(); layer-- > 0;) {
    const std::string block = enclosing_block(model.layers[layer].name, blocks);
    if (block != runs.back().block) runs.push_back({block, layer, layer + 1});
    runs.back().begin = layer;
  }
  return runs;
}

// Returns the run of the innermost block in a tensor's name, or else `root`.
std::size_t run_of_weight(const std::string& name, const std::set<std::string>& blocks,
                          const std::map<std::string, std::size_t>& block_runs, std::size_t root) {
  const auto found = block_runs.find(enclosing_block(name, blocks));
  return found == block_runs.end() ? root : found->second;
}

// A gradient that is ready later than its layer says counts with the run that is then at work.
void count_gradients(Model& model, const std::set<std::string>& blocks,
                     const std::map<std::string, std::size_t>& block_runs,
                     std::vector<LayerRun>& runs) {
  std::vector<std::size_t> run_of(model.tensors.size());
  for (std::size_t run = 0; run < runs.size(); ++run) {
    for (std::size_t layer = runs[run].begin; layer < runs[run].end; ++layer) {
      for (const std::size_t tensor : model.layers[layer].tensors) run_of[tensor] = run;
    }
  }
  std::size_t run = 0;
  std::size_t latest_root = 0;
  for (const std::size_t tensor : model.ready_order) {
    if (const TensorSpec& spec = model.tensors[tensor]; spec.unused) {
      run_of[tensor] = run_of_weight(spec.name, blocks, block_runs, latest_root);
    } else {
      run = run_of[tensor] = std::max(run, run_of[tensor]);
      if (runs[run].block.empty()) latest_root = run;
    }
    ++runs[run_of[tensor]].tensors;
  }
  std::ranges::stable_sort(model.ready_order, {},
                           [&](std::size_t tensor) { return run_of[tensor]; });
}

}  // namespace

std::vector<LayerRun> find_layer_runs(Model& model, std::set<std::string> blocks,
                                      const std::vector<FrozenTensor>& frozen) {
  std::set<std::string> seen;
  for (const LayerRun& run : runs_of_blocks(model, blocks)) {
    if (!seen.insert(run.block).second) blocks.erase(run.block);
  }
  std::vector<LayerRun> runs = runs_of_blocks(model, blocks);
  std::map<std::string, std::size_t> block_runs;  // A block without layers is left to the root.
  for (std::size_t run = 0; run < runs.size(); ++run) {
    if (!runs[run].block.empty()) block_runs.emplace(runs[run].block, run);
  }
  count_gradients(model, blocks, block_runs, runs);
  for (const FrozenTensor& tensor : frozen) {
    LayerRun& run = runs[run_of_weight(tensor.spec.name, blocks, block_runs, 0)];
    run.frozen += tensor.spec.elements();
    if (tensor.quantizable) run.quantizable += tensor.spec.elements();
  }
  return runs;
}

std::vector<ModelSegment> timed_segments(const std::vector<LayerRun>& runs,
                                         const std::vector<Layer>& layers,
                                         const LayerTimes& times) {
  const auto total = [](const auto& pass) {
    return std::max(std::ranges::fold_left(pass, 0.0, std::plus()), 1e-9);
  };
  const Nanoseconds forward = total(times.forward);
  const Nanoseconds backward = total(times.backward);
  std::vector<ModelSegment> segments;
  for (const LayerRun& run : runs) {
    ModelSegment segment{run.block, run.tensors, run.frozen};
    for (std::size_t layer = run.begin; layer < run.end; ++layer) {
      segment.forward += times.forward[layer] / forward;
      if (layers[layer].recomputed) segment.recompute += times.forward[layer] / forward;
      segment.backward += times.backward[layer] / backward;
    }
    segments.push_back(std::move(segment));
  }
  return segments;
}

bool quantize_frozen(std::vector<ModelSegment>& segments, const Model& model, int bits) {
  if (!model.recorded) return false;
  // QLoRA (Dettmers et al., 2023) adds an 8-bit scale to 64 weights, and a float to 256 scales.
  const double stored = bits + (bits == 4 ? (8 + 32.0 / 256) / 64 : 0);
  for (std::size_t index = 0; index < segments.size(); ++index) {
    const LayerRun& run = model.recorded->runs.at(index);
    segments[index].frozen_elements = run.frozen - run.quantizable;
    segments[index].quantized_bytes =
        std::llround(stored / 8 * static_cast<double>(run.quantizable));
  }
  return std::ranges::any_of(segments, &ModelSegment::quantized_bytes);
}

}  // namespace mergewise
