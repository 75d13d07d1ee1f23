// SPDX-License-Identifier: Apache-2.0
#include "bench/strategies/ddp.hpp"

#include "bench/core/size_list.hpp"

#include <algorithm>

namespace mergewise {
namespace {

constexpr Bytes kDefaultCap = 25 * kMebibyte;

std::string name_of_cap(const Options& options, std::size_t index) {
  if (!options.is_word("caps", "none")) return "entry " + std::to_string(index + 1) + " of caps";
  return index == 0 ? "first_cap_bytes" : "cap_bytes";
}

// `observe` gets each possible boundary, the bytes of the bucket up to it, and the index of its
// cap.
template <typename Observe>
std::vector<std::size_t> fill_buckets(const TimeModel& model, const std::vector<Bytes>& caps,
                                      bool from_the_end, const Observe& observe) {
  const std::size_t count = model.tensor_count();
  std::vector<std::size_t> ends;
  Bytes bucket = 0;
  for (std::size_t taken = 1; taken < count; ++taken) {
    const std::size_t border = from_the_end ? count - taken : taken;
    const std::size_t cap = std::min(ends.size(), caps.size() - 1);
    bucket += model.bytes(from_the_end ? border : border - 1);
    observe(border, bucket, cap);
    if (bucket < caps[cap]) continue;
    ends.push_back(border);
    bucket = 0;
  }
  if (from_the_end) std::ranges::reverse(ends);
  ends.push_back(count);
  return ends;
}

}  // namespace

std::vector<Bytes> ddp_caps(const Options& complete) {
  if (!complete.is_word("caps", "none")) return parse_size_list(complete.word("caps"), "caps");
  return {complete.integer("first_cap_bytes"), complete.integer("cap_bytes")};
}

std::vector<std::size_t> ddp_ends(const TimeModel& model, const std::vector<Bytes>& caps,
                                  bool find_unused) {
  return fill_buckets(model, caps, find_unused, [](std::size_t, Bytes, std::size_t) {});
}

Decision detail::by_cap(std::size_t border, Bytes bucket, Bytes cap, const std::string& cap_name) {
  const bool merged = bucket < cap;
  return {.border = border,
          .merged = merged,
          .left = "bytes in the bucket",
          .right = cap_name,
          .left_value = static_cast<double>(bucket),
          .right_value = static_cast<double>(cap),
          .unit = "bytes",
          .why = merged ? "the bucket has not reached its cap" : "the bucket has reached its cap"};
}

std::vector<OptionSpec> Ddp::do_options() const {
  return {
      {.name = "cap_bytes",
       .kind = OptionKind::kInteger,
       .summary = "a bucket is closed once it has this many bytes",
       .default_value = kDefaultCap,
       .choices = {}},
      {.name = "first_cap_bytes",
       .kind = OptionKind::kInteger,
       .summary =
           "the first bucket's cap; if you set only cap_bytes, or set this to auto, cap_bytes "
           "also caps the first bucket; PyTorch before 2.4 always caps it at 1048576",
       .default_value = kMebibyte,
       .choices = {"auto"},
       .follows = "cap_bytes"},
      {.name = "caps",
       .kind = OptionKind::kSizes,
       .summary = "a cap for each bucket in MiB, as bucket_cap_mb_list: 1,4.5,25; the last "
                  "repeats; overrides cap_bytes and first_cap_bytes",
       .default_value = std::string("none"),
       .choices = {"none"}},
      {.name = kFindUnused,
       .kind = OptionKind::kWord,
       .summary = "true: buckets are filled from the first layer on, whose tensors are ready last",
       .default_value = std::string("false"),
       .choices = {"false", "true"}}};
}

// Other programs identify cases by the recorded options. Options that older results lack are
// therefore omitted while they have their defaults.
Options Ddp::do_recorded(const Options& given) const {
  Options shown = resolve(options(), given);
  if (shown.is_word("caps", "none")) shown.erase("caps");
  if (shown.is_word(kFindUnused, "false")) shown.erase(kFindUnused);
  const bool automatic =
      !given.contains("first_cap_bytes") || given.is_word("first_cap_bytes", "auto");
  // An explicit cap_bytes of 25 MiB differs from an absent one only in the first cap, so that value
  // is kept.
  if (automatic && shown.integer("first_cap_bytes") != kDefaultCap) {
    shown.set("first_cap_bytes", std::string("auto"));
  }
  return shown;
}

MergePlan Ddp::do_plan(const Task& task) const {
  const TimeModel& model = task.model;
  const std::vector<Bytes> caps = ddp_caps(task.options);
  const bool from_the_end = task.options.is_word(kFindUnused, "true");
  const auto explain = [&](std::size_t border, Bytes bucket, std::size_t cap) {
    if (task.decisions == nullptr) return;
    task.decisions->push_back(
        detail::by_cap(border, bucket, caps[cap], name_of_cap(task.options, cap)));
  };
  const std::vector<std::size_t> ends = fill_buckets(model, caps, from_the_end, explain);
  if (from_the_end && task.decisions != nullptr) std::ranges::reverse(*task.decisions);
  return plan_from_ends(id(), ends, model.collective());
}

}  // namespace mergewise
