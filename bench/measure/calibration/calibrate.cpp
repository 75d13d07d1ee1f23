// SPDX-License-Identifier: Apache-2.0
// Sets up the operations to time. calibrator.cpp schedules and times them.
#include "bench/measure/calibration/calibrate.hpp"

#include "bench/core/error.hpp"
#include "bench/core/median.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/wire.hpp"
#include "bench/measure/calibration/calibrator.hpp"
#include "bench/runtime/replay/exchange.hpp"
#include "bench/runtime/timing/timed_case.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <numeric>
#include <span>

namespace mergewise {
namespace {

constexpr Bytes kElement = static_cast<Bytes>(sizeof(float));

detail::Operation operation_of(Collective collective, Communicator& communicator, std::byte* data,
                               DType dtype, Stream& stream) {
  return [collective, &communicator, data, dtype, &stream](Bytes bytes) {
    auto count = static_cast<std::size_t>(bytes / size_of(dtype));
    if (collective == Collective::kAllGather) {
      count = padded_to(count, communicator.aligned_elements(dtype)) *
              static_cast<std::size_t>(communicator.shards());
    }
    if (collective == Collective::kReduceScatter)
      count = padded_to(count, communicator.sharding_multiple(dtype));
    const Bytes offset = communicator.alignment() > 1 ? 0 : detail::bytes_off(bytes, dtype);
    enqueue(collective, communicator, data + offset, count, dtype, stream);
  };
}

// Every rank gets an equal part of a size's bytes, rounded up.
MeasuredCosts calibrate_all_to_all(ControlPlane& control, Device& device,
                                   Communicator& communicator,
                                   const CalibrationSettings& settings) {
  const int ranks = communicator.size();
  std::map<Bytes, std::vector<PeerBytes>> peers;
  for (const Bytes bytes : settings.sizes) {
    const std::size_t each =
        full_shard(static_cast<std::size_t>(bytes), ranks, communicator.alignment());
    for (std::size_t peer = 0; peer < static_cast<std::size_t>(ranks); ++peer) {
      peers[bytes].push_back({{peer * each, each}, {peer * each, each}});
    }
  }
  const Bytes room = peers.rbegin()->first + ranks * static_cast<Bytes>(communicator.alignment());
  // The replay's messages lie in ordinary buffers too, and not in the communicator's.
  const auto from = device.allocate(room);
  const auto to = device.allocate(room);
  const auto stream = device.create_stream(StreamRole::kCommunication);
  const detail::Operation operation = [&](Bytes bytes) {
    communicator.all_to_all(from->data(), to->data(), peers.at(bytes), *stream);
  };
  return detail::Calibrator(control, settings, device, *stream, operation).run();
}

}  // namespace

const std::vector<std::string>& cost_variant_names() {
  static const std::vector<std::string> kNames{"isolated", "back_to_back", "beside_compute"};
  return kNames;
}

const char* name_of(CostVariant variant) {
  return cost_variant_names()[static_cast<std::size_t>(variant)].c_str();
}

CostVariant cost_variant_from(const std::string& name) {
  const auto& names = cost_variant_names();
  const auto found = std::ranges::find(names, name);
  if (found == names.end()) throw InputError(unknown_name("variant", name, names));
  return static_cast<CostVariant>(found - names.begin());
}

std::vector<Bytes> calibration_sizes(Bytes largest) {
  MERGEWISE_CHECK(largest >= 0, "sizes are not negative");
  std::vector<Bytes> sizes;
  for (Bytes bytes = 1024; bytes < largest; bytes *= 4) sizes.push_back(bytes);
  if (largest > 0) sizes.push_back(largest);
  return sizes;
}

std::vector<Bytes> dense_calibration_sizes(Bytes largest) {
  largest = largest / kElement * kElement;
  std::vector<Bytes> sizes;
  for (Bytes bytes = kElement; bytes < largest; bytes *= 2) sizes.push_back(bytes);
  for (Bytes odd = 12 * kElement; odd <= largest / 4; odd *= 4) sizes.push_back(odd + kElement);
  if (largest > 0) sizes.push_back(largest);
  std::ranges::sort(sizes);
  sizes.erase(std::unique(sizes.begin(), sizes.end()), sizes.end());
  return sizes;
}

MeasuredCosts calibrate_collective(ControlPlane& control, Device* device,
                                   Communicator* communicator, Collective collective,
                                   CalibrationSettings settings) {
  settings.aligns_ranks = true;
  if (settings.sizes.empty()) return {};
  if (communicator == nullptr) return detail::Calibrator(control, settings).run();
  settings.prepare = [communicator](std::size_t operations) { communicator->reserve(operations); };
  if (collective == Collective::kAllToAll) {
    return calibrate_all_to_all(control, *device, *communicator, settings);
  }
  const Bytes largest = *std::ranges::max_element(settings.sizes);
  const auto buffer = communicator->allocate(
      *device, (largest + static_cast<Bytes>(communicator->alignment())) *
                       buffer_factor(collective, communicator->shards()) +
                   kElement * static_cast<Bytes>(communicator->sharding_multiple(settings.dtype)));
  const auto stream = device->create_stream(StreamRole::kCommunication);
  const auto operation =
      operation_of(collective, *communicator, buffer->data(), settings.dtype, *stream);
  return detail::Calibrator(control, settings, *device, *stream, operation).run();
}

MeasuredCosts calibrate_copy(ControlPlane& control, Device* device, CalibrationSettings settings) {
  settings.variants = {CostVariant::kBackToBack};
  if (settings.sizes.empty()) return {};
  if (device == nullptr) return detail::Calibrator(control, settings).run();
  const Bytes largest = *std::ranges::max_element(settings.sizes);
  const auto from = device->allocate(largest + kElement);
  const auto to = device->allocate(largest);
  const auto stream = device->create_stream(StreamRole::kCompute);
  const detail::Operation operation = [&](Bytes bytes) {
    device->copy(*stream, from->data() + detail::bytes_off(bytes, settings.dtype), to->data(),
                 bytes);
  };
  return detail::Calibrator(control, settings, *device, *stream, operation).run();
}

namespace {

Nanoseconds pass_time(const Replayer::LayerTimes& run) {
  return std::ranges::fold_left(run.backward_ns, run.forward_ns, std::plus());
}

// The second pass decides, because libraries can make a short first one long.
std::vector<Replayer::LayerTimes> run_passes(ControlPlane& control, Replayer& replayer,
                                             std::optional<int> passes) {
  std::vector<Replayer::LayerTimes> runs;
  const auto run = [&](int count) {
    for (int pass = 0; pass < count; ++pass) {
      runs.append_range(replayer.run_layers(1));
      control.note_progress();
    }
  };
  run(2);
  const bool needs_few = !passes && pass_time(runs[1]) >= kLongStep;
  if (!needs_few) runs.erase(runs.begin());
  run(needs_few ? 1 : passes.value_or(5) - 1);
  return runs;
}

}  // namespace

Replayer::LayerTimes measure_layers(ControlPlane& control, Replayer* replayer,
                                    std::optional<int> passes) {
  control.barrier();
  std::vector<double> mine;
  if (replayer != nullptr) {
    const auto runs = run_passes(control, *replayer, passes);
    std::vector<double> samples(runs.size());
    const auto median_of = [&](const auto& value) {
      for (std::size_t k = 0; k < runs.size(); ++k) samples[k] = value(runs[k]);
      return median(samples);
    };
    mine.push_back(static_cast<double>(runs[0].forward_steps_ns.size()));
    mine.push_back(median_of([](const Replayer::LayerTimes& run) { return run.forward_ns; }));
    for (std::size_t i = 0; i < runs[0].forward_steps_ns.size(); ++i) {
      mine.push_back(
          median_of([i](const Replayer::LayerTimes& run) { return run.forward_steps_ns[i]; }));
    }
    for (std::size_t i = 0; i < runs[0].backward_ns.size(); ++i) {
      mine.push_back(
          median_of([i](const Replayer::LayerTimes& run) { return run.backward_ns[i]; }));
    }
    // Every pass is interrupted somewhere, which the medians of single layers leave out.
    const double pass = median_of(pass_time);
    const double layers = std::accumulate(mine.begin() + 2, mine.end(), 0.0);
    for (double& time : std::span(mine).subspan(2)) time *= layers > 0 ? pass / layers : 1;
  }
  const auto means = from_bytes<double>(control.combine(to_bytes(mine), elementwise_mean));
  Replayer::LayerTimes times;
  const auto steps_begin = means.begin() + 2;
  const auto steps_end = steps_begin + static_cast<std::ptrdiff_t>(means[0]);
  times.forward_ns = means[1];
  times.forward_steps_ns.assign(steps_begin, steps_end);
  times.backward_ns.assign(steps_end, means.end());
  return times;
}

}  // namespace mergewise
