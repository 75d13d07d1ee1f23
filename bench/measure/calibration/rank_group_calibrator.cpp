// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/calibration/rank_group_calibrator.hpp"

#include "bench/core/device_kind.hpp"
#include "bench/loaders/compressor_choice.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

constexpr int kRounds = 7;
constexpr int kMaxRepetitions = 50;

CalibrationSettings quick_settings(const QuickCalibration& quick, Bytes largest,
                                   Nanoseconds time_ns) {
  CalibrationSettings settings;
  if (quick.beside_compute) settings.variants.push_back(CostVariant::kBesideCompute);
  settings.load = quick.load;
  settings.sizes = calibration_sizes(largest);
  settings.time_per_point_ns = 100e6;
  settings.extra_rounds = 6;
  // All sizes and rounds together aim at a tenth of the time. On a link that is too slow for that,
  // they take at most a third.
  if (time_ns > 0) {
    settings.time_per_point_ns = std::min(
        settings.time_per_point_ns,
        time_ns / 10 / static_cast<double>(settings.sizes.size() * settings.variants.size()) /
            settings.rounds);
    settings.budget_ns = time_ns / 3;
  }
  return settings;
}

CalibrationSettings thorough_settings(const ThoroughCalibration& thorough, const std::string& what,
                                      Bytes largest, Nanoseconds time_ns, std::uint64_t seed) {
  CalibrationSettings settings;
  settings.sizes = dense_calibration_sizes(largest);
  settings.variants = thorough.variants;
  settings.rounds = kRounds;
  settings.max_repetitions = kMaxRepetitions;
  settings.budget_ns = time_ns;
  settings.seed = seed;
  settings.load = thorough.load;
  settings.observe = [show = thorough.show, what](Bytes bytes, CostVariant variant, int round) {
    const std::string stage =
        round < 0 ? "estimating" : fmt::format("round {} of {}", round + 1, kRounds);
    show(fmt::format("measuring {}, {}", what, stage),
         fmt::format("{}, {}", human_bytes(bytes), name_of(variant)));
  };
  return settings;
}

}  // namespace

RankGroupCalibrator::RankGroupCalibrator(RankGroup& group, ControlPlane& control, Backend& backend,
                                         std::uint64_t seed, Setting setting,
                                         std::function<bool()> stop_requested)
    : group_(group),
      control_(control),
      backend_(backend),
      device_(group.communicator() != nullptr ? &backend.device() : nullptr),
      seed_(seed),
      setting_(std::move(setting)),
      stop_requested_(std::move(stop_requested)) {}

MeasuredCosts RankGroupCalibrator::measure(Collective collective, Bytes largest,
                                           Nanoseconds time_ns) {
  MeasuredCosts measured =
      calibrate_collective(control_, device_, group_.communicator(), collective,
                           settings(name_of(collective), largest, time_ns));
  store_costs(group_, collective, measured);
  return measured;
}

CompressorCosts RankGroupCalibrator::measure(const ChoiceConfig& compressor, Bytes largest,
                                             Nanoseconds time_ns) {
  const CompressorSpec spec = compressor_spec(compressor.id, compressor.options, seed_);
  const std::string label = label_of(compressor);
  const bool takes_part = device_ != nullptr;
  CompressorCosts measured;
  if (spec.bits != 0) {
    measured = calibrate_two_rounds(control_, device_, group_.communicator(),
                                    *backend_.make_block_compressor(spec),
                                    group_.topology(compressor), settings(label, largest, time_ns));
  } else {
    const auto stream_compressor = backend_.make_compressor(spec);
    measured =
        calibrate_compressor(control_, device_, takes_part ? stream_compressor.get() : nullptr,
                             group_.ranks, settings(label, largest, time_ns));
  }
  store_costs(group_, label, measured);
  return measured;
}

CompressorCosts RankGroupCalibrator::measure_decoding(const ChoiceConfig& compressor, int ranks,
                                                      Bytes largest, Nanoseconds time_ns) {
  const std::string label = label_of(compressor);
  const auto kernels =
      backend_.make_compressor(compressor_spec(compressor.id, compressor.options, seed_));
  CompressorCosts measured =
      calibrate_compressor(control_, device_, kernels.get(), ranks,
                           settings(label, largest, time_ns), CompressorParts::kDecompression);
  store_costs(group_, label, measured);
  return measured;
}

MeasuredCosts RankGroupCalibrator::measure_copies(Bytes largest, Nanoseconds time_ns) {
  return calibrate_copy(control_, device_, settings("copies", largest, time_ns));
}

CalibrationSettings RankGroupCalibrator::settings(const std::string& what, Bytes largest,
                                                  Nanoseconds time_ns) const {
  const auto* thorough = std::get_if<ThoroughCalibration>(&setting_);
  CalibrationSettings chosen =
      thorough != nullptr ? thorough_settings(*thorough, what, largest, time_ns, seed_)
                          : quick_settings(std::get<QuickCalibration>(setting_), largest, time_ns);
  chosen.dtype = group_.grad_dtype;
  chosen.awaits_alignment = group_.connection.link && !is_gpu(backend_.device().id());
  chosen.stop_requested = stop_requested_;
  return chosen;
}

}  // namespace mergewise
