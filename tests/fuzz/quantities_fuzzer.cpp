// SPDX-License-Identifier: Apache-2.0
// An input is the value of a flag or a key. It goes to every parser of quantities and lists.
#include "bench/cli/options/link_option.hpp"
#include "bench/cli/options/strategy_flags.hpp"
#include "bench/core/quantity.hpp"
#include "bench/core/size_list.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/strategies/registry.hpp"
#include "tests/fuzz/fuzzing.hpp"

#include <cmath>

namespace mergewise {
namespace {

void parse_quantities(const std::string& text) {
  for (const KeyUnit unit :
       {KeyUnit::kNone, KeyUnit::kBytes, KeyUnit::kNs, KeyUnit::kUs, KeyUnit::kMs, KeyUnit::kGbps,
        KeyUnit::kBytesPerSecond, KeyUnit::kFlops}) {
    attempt<InputError>([&] {
      MERGEWISE_CHECK(std::isfinite(parse_quantity(text, unit).value_or(0)), "it is finite");
    });
  }
  attempt<InputError>([&] { MERGEWISE_CHECK(parse_duration(text) > 0, "a duration is positive"); });
  attempt<InputError>([&] { return parse_link(text); });
}

void parse_lists(const std::string& text) {
  attempt<InputError>([&] {
    const std::vector<Bytes> sizes = parse_size_list(text, "a list");
    MERGEWISE_CHECK(parse_size_list(size_list_text(sizes), "a list") == sizes,
                    "a list comes back as written");
  });
  attempt<InputError>([&] { return label_of(parse_compressor(text)); });
  attempt<InputError>([&] {
    std::vector<ChoiceConfig> strategies;
    add_bucket_caps(strategies, {text});
  });
  attempt<InputError>([&] { return notes_on_options({text}); });
  attempt<InputError>([&] {
    std::vector<ChoiceConfig> strategies;
    if (text.contains('=')) {
      for (const std::string& id : strategy_ids()) strategies.push_back({id, {}});
    }
    use_options({&strategies}, {text});
  });
}

}  // namespace
}  // namespace mergewise

// NOLINTNEXTLINE(readability-identifier-naming): the name is libFuzzer's.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text = mergewise::text_of(data, size);
  mergewise::parse_quantities(text);
  mergewise::parse_lists(text);
  return 0;
}
