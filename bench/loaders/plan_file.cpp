// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/plan_file.hpp"

#include "bench/config/file_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/plan/merge_plan.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

// Checks that the names match the tensors from `begin` on, and returns the index after the last.
std::size_t end_of_names(const Node& names, std::size_t begin,
                         const std::vector<ProfileTensor>& tensors) {
  for (const Node& name : names.as_list()) {
    if (begin == tensors.size() || name.text() != tensors[begin].name) {
      name.fail(fmt::format(
          "tensor '{}' stands here, expected {}: a plan has the workload's tensors in their ready "
          "order, which `mergewise describe --format yaml` shows",
          excerpt(name.text()),
          begin == tensors.size() ? "no more" : "'" + excerpt(tensors[begin].name) + "'"));
    }
    ++begin;
  }
  return begin;
}

std::vector<std::size_t> bucket_ends_in(const Node& root,
                                        const std::vector<ProfileTensor>& tensors) {
  if (const auto names = root.find("tensors")) end_of_names(*names, 0, tensors);
  const Node buckets = root.at("groups");
  std::vector<std::size_t> ends;
  std::size_t covered = 0;
  for (const Node& bucket : buckets.as_list()) {
    const auto end = bucket.is_list() ? end_of_names(bucket, covered, tensors)
                                      : static_cast<std::size_t>(bucket.as_integer(0));
    if (end <= covered || end > tensors.size()) {
      bucket.fail(
          fmt::format("this bucket ends after {} tensors, expected more than the {} before it and "
                      "at most the workload's {}",
                      end, covered, tensors.size()));
    }
    covered = end;
    ends.push_back(end);
  }
  if (covered == tensors.size()) return ends;
  buckets.fail(fmt::format("the buckets cover {} tensors, expected all {} of the workload", covered,
                           tensors.size()));
}

bool send_says(const Node& send, const char* key, const char* word) {
  const auto value = send.is_map() ? send.find(key) : std::nullopt;
  return value && value->is_scalar() && as_id(value->text()) == word;
}

// Compressed messages may be all-gathered. The order holds for any compressor's collective.
bool is_sent_in_order(const Node& send) {
  return (send_says(send, "collective", "all_reduce") ||
          send_says(send, "collective", "all_gather")) &&
         send_says(send, "release", "before_forward");
}

// Such a plan stands for its buckets alone.
bool has_zero_waits(const Node& root) { return send_says(root, "zero_waits", "true"); }

bool is_norm_send(const Node& send) { return send_says(send, "norm", "true"); }

std::size_t bucket_of_send(const Node& send, const std::vector<std::size_t>& ends) {
  const auto begin = static_cast<std::size_t>(send.at("begin").as_integer(0));
  const auto end = static_cast<std::size_t>(send.at("end").as_integer(0));
  const auto found = std::ranges::lower_bound(ends, end);
  if (found == ends.end() || *found != end || begin != (found == ends.begin() ? 0 : found[-1]))
    send.fail(fmt::format("tensors [{}, {}) are sent, expected a bucket of `groups`", begin, end));
  return static_cast<std::size_t>(found - ends.begin());
}

// `list` is the plan's `order`, or its `sends`.
std::vector<std::size_t> order_in(const Node& list, const std::vector<std::size_t>& ends) {
  const std::string expected =
      fmt::format("expected each of the buckets 0 to {} once", ends.size() - 1);
  std::vector<std::size_t> order;
  std::vector<bool> sent(ends.size());
  for (const Node& entry : list.as_list()) {
    const std::size_t bucket = entry.is_map() ? bucket_of_send(entry, ends)
                                              : static_cast<std::size_t>(entry.as_integer(0));
    if (bucket >= ends.size())
      entry.fail(fmt::format("there is no bucket {}, {}", bucket, expected));
    if (sent[bucket]) entry.fail(fmt::format("bucket {} is sent twice, {}", bucket, expected));
    sent[bucket] = true;
    order.push_back(bucket);
  }
  if (const auto missing = std::ranges::find(sent, false); missing != sent.end())
    list.fail(fmt::format("bucket {} is never sent, {}", missing - sent.begin(), expected));
  return order;
}

// The reduce-scatters decide the whole plan. The other sends are only compared with it, so that an
// edited file is not measured as something else.
std::vector<std::size_t> deferred_in(const Node& list, const std::vector<std::size_t>& ends) {
  const std::vector<Node>& sends = list.as_list();
  std::vector<std::size_t> deferred;
  for (const Node& send : sends) {
    if (send_says(send, "collective", "reduce_scatter"))
      deferred.push_back(bucket_of_send(send, ends));
  }
  const std::vector<Group> expected = plan_with_deferred_gathers("", ends, deferred).groups;
  const char* const rule =
      "a plan with a norm reduces its buckets in ready order, and after the norm gathers those "
      "that "
      "it scattered, in forward order";
  for (std::size_t i = 0; i < std::min(sends.size(), expected.size()); ++i) {
    const Group& group = expected[i];
    const char* const release = is_before_forward(group) ? "before_forward" : "when_ready";
    if (send_says(sends[i], "collective", name_of(group.collective)) &&
        send_says(sends[i], "release", release) &&
        std::cmp_equal(sends[i].at("begin").as_integer(0), group.begin) &&
        std::cmp_equal(sends[i].at("end").as_integer(0), group.end))
      continue;
    sends[i].fail(fmt::format("expected the {} of tensors [{}, {}) with `release: {}`: {}",
                              name_of(group.collective), group.begin, group.end, release, rule));
  }
  if (deferred.empty()) list.fail("there is a norm but no reduce_scatter: leave `sends` out");
  if (sends.size() != expected.size())
    list.fail(
        fmt::format("there are {} sends, expected {}: {}", sends.size(), expected.size(), rule));
  return deferred;
}

// Unknown keys are allowed, but ignoring a misspelled `order` would measure another plan.
void reject_misspelled_order(const Node& root) {
  for (const auto& [key, value] : root.as_map()) {
    const std::string id = as_id(key.text());
    if ((id == "order" || id == "sends") && id != key.text())
      key.fail(fmt::format("'{}' is no key of a plan, expected '{}'", excerpt(key.text()), id));
  }
}

// A plan that was written by hand needs no schema.
void reject_other_version(const Node& root) {
  const auto schema = root.find("schema");
  if (!schema || !schema->is_scalar()) return;
  if (schema->text().starts_with("mergewise/plan/") && schema->text() != kPlanSchema) {
    schema->fail(fmt::format("schema is '{}', expected '{}': use the release that wrote this plan",
                             excerpt(schema->text()), kPlanSchema));
  }
}

}  // namespace

GivenBuckets buckets_in(const Node& root, const std::vector<ProfileTensor>& tensors) {
  reject_other_kind(root, "plan");
  reject_other_version(root);
  const auto sends = has_zero_waits(root) ? std::nullopt : root.find("sends");
  const bool has_norm = sends && std::ranges::any_of(sends->as_list(), is_norm_send);
  if (root.find("chunking") ||
      (sends && !has_norm &&
       (sends->as_list().empty() || !std::ranges::all_of(sends->as_list(), is_sent_in_order)))) {
    root.fail(
        "this plan does more than send buckets when they are ready or in a fixed order: name its "
        "strategy instead of the file");
  }
  reject_misspelled_order(root);
  GivenBuckets buckets{bucket_ends_in(root, tensors)};
  const auto order = root.find("order");
  if (has_norm) {
    if (order) order->fail("a plan with a norm has no `order`: leave it or `sends` out");
    buckets.deferred = deferred_in(*sends, buckets.ends);
    return buckets;
  }
  if (order || sends) buckets.order = order_in(order ? *order : *sends, buckets.ends);
  if (order && sends && buckets.order != order_in(*sends, buckets.ends))
    order->fail("`order` and `sends` give different orders: leave one of them out");
  return buckets;
}

Options options_of_plan_file(const ChoiceConfig& choice, const std::vector<ChoiceConfig>& all,
                             const std::vector<ProfileTensor>& tensors,
                             std::vector<std::string>& notes) {
  const std::filesystem::path file = plan_file_of(choice);
  if (file.empty() || choice.options.values().size() > 1)
    throw InputError("strategy 'plan' takes a file and no other option: write --option file=FILE");
  const auto namesakes = std::ranges::count_if(all, [&](const ChoiceConfig& other) {
    return plan_file_of(other).filename() == file.filename();
  });
  const Node root = parse_file(file, kDataLimits);
  const GivenBuckets buckets = buckets_in(root, tensors);
  std::ranges::move(notes_on_plan_keys(root), std::back_inserter(notes));
  return given_plan_options(
      (namesakes > 1 ? std::filesystem::proximate(file) : file.filename()).string(), buckets);
}

Options given_plan_options(const std::string& source, const GivenBuckets& buckets) {
  return Options({{"file", source}, {"groups", buckets.text()}});
}

std::filesystem::path plan_file_of(const ChoiceConfig& choice) {
  return choice.options.contains("file") ? to_string(choice.options.values().at("file")) : "";
}

std::vector<std::string> notes_on_plan_keys(const Node& root) {
  const std::vector<std::string> known{"groups", "order", "sends", "tensors", "chunking"};
  // Our own plans and exports have these too.
  const std::vector<std::string> ignored{"group_bytes", "needs", "shapes", "tuned", "sharding"};
  std::vector<std::string> notes;
  if (has_zero_waits(root)) notes.push_back(fmt::format("{}: {}", root.where(), kZeroWaitsLeftOut));
  for (const auto& [key, value] : root.as_map()) {
    const std::string meant = nearest(as_id(key.text()), known);
    if (meant.empty() || meant == key.text() || std::ranges::contains(ignored, key.text()))
      continue;
    notes.push_back(
        fmt::format("{}: key '{}' does not belong to a plan and is ignored (did you mean '{}'?)",
                    key.where(), excerpt(key.text()), meant));
  }
  return notes;
}

nlohmann::json plan_file_document(const MergePlan& plan, const Profile& profile) {
  nlohmann::json json = to_json(plan);
  for (const ProfileTensor& tensor : profile.tensors) json["tensors"].push_back(tensor.name);
  // A model imported from a trace has generated names, so a training run matches its tensors by
  // shape.
  for (const ProfileTensor& tensor : profile.tensors) json["shapes"].push_back(tensor.shape);
  json["workload"] = profile.name;
  std::size_t next = 0;
  for (const std::size_t end : plan.ends()) {
    Bytes bytes = 0;
    for (; next < end; ++next) bytes += profile.tensors[next].bytes;
    json["group_bytes"].push_back(bytes);
  }
  return json;
}

}  // namespace mergewise
