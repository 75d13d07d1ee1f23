// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/baseline.hpp"

#include "bench/loaders/planning.hpp"
#include "bench/result/comparisons.hpp"
#include "bench/result/trust.hpp"
#include "bench/strategies/ddp.hpp"
#include "bench/strategies/size_search.hpp"

namespace mergewise {

bool has_default_caps(const Options& options) {
  static const std::vector<OptionSpec> kSpecs = Ddp().options();
  static const std::vector<Bytes> kUsual = ddp_caps(resolve(kSpecs, {}));
  const Options complete = resolve(kSpecs, options);
  const std::vector<Bytes> caps = ddp_caps(complete);
  // A result records the default as the usual cap with an automatic first one.
  return caps == kUsual ||
         (complete.is_word("caps", "none") && options.is_word("first_cap_bytes", "auto") &&
          caps.back() == kUsual.back());
}

bool is_default_ddp(const CaseChoice& choice) {
  // That argument is part of the default if the model needs it, and nobody has named it.
  const bool names_find_unused =
      choice.named_options.value_or(choice.options).is_word(kFindUnused, "true");
  return choice.strategy == kDdpBaseline && !names_find_unused && has_default_caps(choice.options);
}

bool extends_published_rule(const CaseChoice& choice) {
  if (choice.strategy == "mg_wfbp") return choice.options.is_word("min_elements", kTuned);
  return choice.strategy == "mergecomp" && choice.options.contains("max_groups") &&
         choice.options.values().at("max_groups") > OptionValue(std::int64_t{2});
}

std::size_t named_case(std::span<const CaseRecord> cases, const std::vector<std::size_t>& of_plan) {
  std::size_t named = typical_case(cases, of_plan);
  for (const std::size_t i : of_plan) {
    // DDP's default and `robust` are preferred only if their measurement is as trustworthy as the
    // current choice.
    if (cases[i].timed.summary.value().count < kMinSamplesForInterval ||
        distrust_causes(cases[i]).names().size() > distrust_causes(cases[named]).names().size())
      continue;
    if (is_default_ddp(cases[i].choice)) return i;
    if (cases[i].choice.strategy == kRobustStrategy) named = i;
  }
  return named;
}

}  // namespace mergewise
