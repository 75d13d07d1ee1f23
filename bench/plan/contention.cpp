// SPDX-License-Identifier: Apache-2.0
#include "bench/plan/contention.hpp"

#include <algorithm>
#include <limits>

namespace mergewise {

void Contention::add(Nanoseconds begin, Nanoseconds end, double slowdown, Lane lane) {
  if (slowdown > 0 && end > begin) {
    links_[lane == Lane::kReplicas ? 1 : 0].busy.push_back({begin, end, slowdown});
  }
}

Nanoseconds Contention::run(Nanoseconds begin, Nanoseconds work) {
  for (Nanoseconds now = begin;;) {
    double slowdown = 0;
    Nanoseconds change = std::numeric_limits<Nanoseconds>::infinity();
    for (Link& link : links_) {
      while (link.next < link.busy.size() && link.busy[link.next].end <= now) ++link.next;
      if (link.next == link.busy.size()) continue;
      const Busy& busy = link.busy[link.next];
      if (busy.begin <= now) slowdown = std::max(slowdown, busy.slowdown);
      change = std::min(change, busy.begin <= now ? busy.end : busy.begin);
    }
    const Nanoseconds end = now + work / (1 - slowdown);
    lost_ += slowdown * (std::min(end, change) - now);
    if (!(end > change)) return end;
    work = std::max(0.0, work - (change - now) * (1 - slowdown));
    now = change;
  }
}

}  // namespace mergewise
