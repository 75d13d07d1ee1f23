// SPDX-License-Identifier: Apache-2.0
// Lists all built-in strategies. A new strategy needs an entry in kFactories.
#include "bench/strategies/registry.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/strategies/bytescheduler.hpp"
#include "bench/strategies/ddp.hpp"
#include "bench/strategies/dear.hpp"
#include "bench/strategies/deepspeed.hpp"
#include "bench/strategies/deferred_gather.hpp"
#include "bench/strategies/fsdp.hpp"
#include "bench/strategies/given_plan.hpp"
#include "bench/strategies/horovod.hpp"
#include "bench/strategies/megatron.hpp"
#include "bench/strategies/mergecomp.hpp"
#include "bench/strategies/mg_wfbp.hpp"
#include "bench/strategies/omgs.hpp"
#include "bench/strategies/optimal.hpp"
#include "bench/strategies/priority.hpp"
#include "bench/strategies/robust.hpp"
#include "bench/strategies/saturation.hpp"
#include "bench/strategies/single.hpp"
#include "bench/strategies/size_search.hpp"
#include "bench/strategies/tuned.hpp"
#include "bench/strategies/wfbp.hpp"
#include "bench/strategies/xla.hpp"

#include <algorithm>

namespace mergewise {
namespace {

using Factory = std::unique_ptr<Strategy> (*)();

template <typename T>
std::unique_ptr<Strategy> make() {
  return std::make_unique<T>();
}

constexpr Factory kFactories[] = {
    make<Wfbp>,       make<Single>,    make<Ddp>,      make<Horovod>,        make<MgWfbp>,
    make<Omgs>,       make<Mergecomp>, make<Dear>,     make<Bytescheduler>,  make<Tuned>,
    make<Optimal>,    make<Robust>,    make<Megatron>, make<Deepspeed>,      make<Xla>,
    make<Saturation>, make<Fsdp>,      make<Priority>, make<DeferredGather>,
};

}  // namespace

std::vector<std::string> strategy_ids() {
  std::vector<std::string> ids;
  for (const Factory factory : kFactories) ids.push_back(factory()->id());
  return ids;
}

bool extends_robust(std::string_view id) {
  return id == kPriorityStrategy || id == kDeferredGatherStrategy;
}

bool is_fixed_rule(std::string_view id, const Options& options) {
  constexpr Factory kRules[] = {make<Wfbp>, make<Single>,        make<Ddp>,      make<Horovod>,
                                make<Dear>, make<Bytescheduler>, make<Megatron>, make<Deepspeed>,
                                make<Xla>,  make<Fsdp>};
  const auto is_tuned = [](const auto& option) {
    return as_id(to_string(option.second)) == kTuned;
  };
  return std::ranges::any_of(kRules, [&](Factory rule) { return rule()->id() == id; }) &&
         std::ranges::none_of(options.values(), is_tuned);
}

// FSDP2 does so in FSDPCommContext.lazy_init(), and Horovod in ops/cuda_operations.cc. DDP,
// Megatron, DeepSpeed and DeAR leave the default priority. The other strategies are rules for DDP's
// buckets, or have no framework.
bool has_high_priority_stream(std::string_view id) {
  return id == Fsdp().id() || id == Horovod().id();
}

std::unique_ptr<Strategy> make_strategy(std::string_view id) {
  for (const Factory factory : kFactories) {
    std::unique_ptr<Strategy> strategy = factory();
    if (strategy->id() == as_id(id)) return strategy;
  }
  if (as_id(id) == kGivenPlan) return make<GivenPlan>();
  if (const std::string known = spelled_as(id, strategy_ids()); known != id)
    return make_strategy(known);
  throw InputError(unknown_name("strategy", id, strategy_ids()));
}

}  // namespace mergewise
