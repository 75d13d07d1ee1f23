// SPDX-License-Identifier: Apache-2.0
#include "bench/plan/speed_response.hpp"

#include "bench/plan/comm_ratio.hpp"
#include "bench/plan/raised_cost.hpp"
#include "bench/plan/timeline.hpp"

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

Profile with_slower_compute(Profile profile, double factor) {
  scale_layer_times(profile, factor);
  profile.bucket_overhead_ns *= factor;
  std::vector<CostModel*> kernels{&profile.pack, &profile.unpack, &profile.update};
  for (auto& [id, cost] : profile.compressors)
    kernels.insert(kernels.end(), {&cost.compress, &cost.decompress, &cost.reduce});
  for (CostModel* const cost : kernels) *cost = raised_cost(*cost, factor, 0);
  return profile;
}

Nanoseconds on_line(const SpeedPoint& from, const SpeedPoint& to, Nanoseconds compute_ns) {
  return std::lerp(from.step_ns, to.step_ns,
                   (compute_ns - from.compute_ns) / (to.compute_ns - from.compute_ns));
}

}  // namespace

// A step is the longest of some chains of work, each linear in the speed. A piece whose middle lies
// on its chord is therefore straight.
std::vector<SpeedPoint> speed_response(const Profile& profile, const MergePlan& plan) {
  constexpr double kRange = 8;
  constexpr double kTolerance = 0.0005;
  constexpr double kNarrowest = 1.002;
  Nanoseconds compute = profile.forward_ns;
  for (const ProfileTensor& tensor : profile.tensors) compute += tensor.backward_ns;
  compute *= profile.accumulation;
  if (compute <= 0) return {};
  const auto predicted = [&](Nanoseconds compute_ns) {
    const TimeModel model(with_slower_compute(profile, compute_ns / compute));
    return SpeedPoint{.compute_ns = compute_ns, .step_ns = predict_iteration(model, plan)};
  };
  std::vector<SpeedPoint> points{predicted(compute / kRange)};
  std::vector<SpeedPoint> ahead{predicted(compute * kRange), predicted(compute)};
  while (!ahead.empty()) {
    const SpeedPoint from = points.back();
    const SpeedPoint to = ahead.back();
    const SpeedPoint middle = predicted(std::sqrt(from.compute_ns * to.compute_ns));
    const double error = std::abs(on_line(from, to, middle.compute_ns) / middle.step_ns - 1);
    if (error > kTolerance && to.compute_ns > kNarrowest * from.compute_ns) {
      ahead.push_back(middle);
    } else {
      points.push_back(to);
      ahead.pop_back();
    }
  }
  return points;
}

Nanoseconds step_at(std::span<const SpeedPoint> response, Nanoseconds compute_ns) {
  const auto to = std::ranges::lower_bound(response.begin() + 1, response.end() - 1, compute_ns, {},
                                           &SpeedPoint::compute_ns);
  return on_line(to[-1], *to, compute_ns);
}

}  // namespace mergewise
