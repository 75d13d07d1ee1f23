// SPDX-License-Identifier: Apache-2.0
// Reads and validates profiles. Each value is checked as it is read, so that errors have its
// location.
#include "bench/config/choices.hpp"
#include "bench/config/file_kind.hpp"
#include "bench/config/grad_dtype.hpp"
#include "bench/core/compressor_table.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/profile.hpp"
#include "bench/cost/wire.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <string_view>
#include <unordered_map>

namespace mergewise {
namespace {

// The limit for times and slopes. It keeps all sums and products of a profile's values finite.
constexpr double kLargest = 1e18;
constexpr std::int64_t kMaxProfileRanks = 1'000'000;
constexpr std::int64_t kMaxAccumulation = 1'000'000;

using Words = std::vector<std::string>;

double cost_number(const Node& node) { return node.as_number(0, kLargest); }

MeasuredCost read_points(const Node& node) {
  MeasuredCost cost;
  const std::vector<Node>& points = node.as_list();
  if (points.empty()) node.fail("'points' is empty, expected at least one [bytes, ns]");
  cost.points.reserve(points.size());
  for (const Node& point : points) {
    const std::vector<Node>& pair = point.as_list();
    if (pair.size() != 2) {
      point.fail(fmt::format("a point has {} numbers, expected [bytes, ns]", pair.size()));
    }
    const Bytes bytes = pair[0].as_integer(0, kMostBytes);
    if (!cost.points.empty() && bytes <= cost.points.back().first) {
      pair[0].fail(fmt::format("{} bytes follow {} bytes, expected points by increasing bytes",
                               bytes, cost.points.back().first));
    }
    cost.points.emplace_back(bytes, cost_number(pair[1]));
  }
  return cost;
}

LinearCost read_line(const Node& node) {
  return {cost_number(node.at("a_ns")), cost_number(node.at("b_ns_per_byte"))};
}

BestOfCost read_lines(const Node& node) {
  BestOfCost cost;
  for (const Node& line : node.as_list()) {
    line.allow_keys({"a_ns", "b_ns_per_byte"});
    cost.lines.push_back(read_line(line));
  }
  if (cost.lines.empty()) node.fail("'lines' is empty, expected at least one line");
  return cost;
}

// Reads a cost model. `also` names the other keys that the object may have.
CostModel read_model(const Node& node, const Words& also = {}) {
  const std::string form =
      one_of(node.at("model"), "cost model", {"linear", "measured", "best_of"});
  Words keys{"model"};
  if (form == "linear") keys.insert(keys.end(), {"a_ns", "b_ns_per_byte"});
  if (form == "measured") keys.emplace_back("points");
  if (form == "best_of") keys.emplace_back("lines");
  keys.append_range(also);
  node.allow_keys(keys);
  if (form == "measured") return read_points(node.at("points"));
  if (form == "best_of") return read_lines(node.at("lines"));
  return read_line(node);
}

std::optional<CostModel>& variant_of(CollectiveCost& cost, std::string_view name) {
  if (name == "isolated") return cost.isolated;
  return name == "back_to_back" ? cost.back_to_back : cost.beside_compute;
}

CollectiveCost read_collective(const Node& node) {
  static const Words kVariants{"isolated", "back_to_back", "beside_compute"};
  CollectiveCost cost;
  const std::optional<Node> variants = node.find("variants");
  if (!variants) {
    const std::optional<Node> variant = node.find("variant");
    const std::string name = variant ? one_of(*variant, "variant", kVariants) : "isolated";
    variant_of(cost, name) = read_model(node, {"variant", "fit"});
    return cost;
  }
  node.allow_keys({"variants", "fit"});
  variants->allow_keys(kVariants);
  if (variants->as_map().empty()) {
    variants->fail(fmt::format("'variants' is empty, expected one of {}", join(kVariants)));
  }
  for (const auto& [name, model] : variants->as_map()) {
    variant_of(cost, name.text()) = read_model(model);
  }
  return cost;
}

Options read_strategy_options(const Node& node) {
  Options options;
  for (const auto& [name, value] : node.as_map()) {
    if (name.text() == "caps") {
      options.set(name.text(), list_text(value));
      continue;
    }
    if (!value.is_scalar()) {
      value.fail(fmt::format("option '{}' is not a number or a word", name.as_string()));
    }
    OptionValue parsed = value.quoted() ? OptionValue(value.text()) : parse_value(value.text());
    const auto* number = std::get_if<double>(&parsed);
    if (number != nullptr && !std::isfinite(*number)) {
      value.fail(fmt::format("option '{}' is '{}', expected a finite number or a word",
                             name.as_string(), value.text()));
    }
    options.set(name.as_string(), std::move(parsed));
  }
  return options;
}

std::vector<std::int64_t> read_shape(const Node& node) {
  std::vector<std::int64_t> shape;
  for (const Node& extent : node.as_list()) shape.push_back(extent.as_integer(0));
  return shape;
}

std::vector<ModelSegment> read_segments(const Node& list, std::int64_t tensors) {
  constexpr double kTolerance = 1e-3;
  std::vector<ModelSegment> segments;
  ModelSegment sum;
  for (const Node& node : list.as_list()) {
    node.allow_keys({"block", "tensors", "frozen_elements", "quantized_bytes", "forward",
                     "recompute", "backward"});
    ModelSegment& segment = segments.emplace_back();
    segment.block = node.at("block").as_string();
    sum.tensors += segment.tensors =
        static_cast<std::size_t>(node.at("tensors").as_integer(0, tensors));
    sum.frozen_elements += segment.frozen_elements =
        node.at("frozen_elements").as_integer(0, kMostBytes - sum.frozen_elements);
    sum.quantized_bytes += segment.quantized_bytes =
        node.at("quantized_bytes").as_integer(0, kMostBytes - sum.quantized_bytes);
    sum.forward += segment.forward = node.at("forward").as_number(0, 1 + kTolerance);
    sum.backward += segment.backward = node.at("backward").as_number(0, 1 + kTolerance);
    segment.recompute = node.at("recompute").as_number(0, segment.forward);
  }
  if (sum.tensors != static_cast<std::size_t>(tensors) || std::abs(sum.forward - 1) > kTolerance ||
      std::abs(sum.backward - 1) > kTolerance) {
    list.fail(
        fmt::format("the segments have {} tensors and the shares {:.3g} and {:.3g} of the passes, "
                    "expected {}, 1 and 1",
                    sum.tensors, sum.forward, sum.backward, tensors));
  }
  return segments;
}

// One pass over the entries, since a profile may have millions of tensors.
ProfileTensor read_tensor(const Node& node) {
  static const Words kKeys{"name",  "bytes",      "backward_ns", "forward_ns", "layer",
                           "shape", "registered", "dtype",       "recomputed", "unused"};
  ProfileTensor tensor;
  int required = 0;
  for (const auto& [key, value] : node.as_map()) {
    const std::string& name = key.text();
    if (name == "name") {
      tensor.name = value.as_string();
      ++required;
    } else if (name == "bytes") {
      tensor.bytes = value.as_integer(0, kMostBytes);
      ++required;
    } else if (name == "backward_ns") {
      tensor.backward_ns = cost_number(value);
      ++required;
    } else if (name == "forward_ns") {
      tensor.forward_ns = cost_number(value);
    } else if (name == "layer") {
      tensor.layer = value.as_string();
    } else if (name == "shape") {
      tensor.shape = read_shape(value);
    } else if (name == "registered") {
      tensor.registered = value.as_integer(0);
    } else if (name == "recomputed") {
      tensor.recomputed = value.as_bool();
    } else if (name == "unused") {
      tensor.unused = value.as_bool();
    } else if (name == "dtype") {
      tensor.dtype = as_id(value.as_string());
    } else {
      node.allow_keys(kKeys);
    }
  }
  if (required < 3) {
    for (const char* key : {"name", "bytes", "backward_ns"}) (void)node.at(key);
  }
  if (tensor.name.empty()) node.at("name").fail("a tensor's name is empty");
  return tensor;
}

std::vector<ProfileTensor> read_tensors(const Node& list) {
  const std::vector<Node>& nodes = list.as_list();
  if (nodes.empty()) list.fail("'tensors' is empty, expected at least one tensor");
  if (nodes.size() > kMostTensors) {
    list.fail(fmt::format("there are {} tensors, expected at most {}", nodes.size(), kMostTensors));
  }
  std::vector<ProfileTensor> tensors;
  tensors.reserve(nodes.size());
  std::unordered_map<std::string_view, std::size_t> seen;  // views of names in `tensors`
  seen.reserve(nodes.size());
  Bytes total = 0;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    tensors.push_back(read_tensor(nodes[i]));
    const ProfileTensor& tensor = tensors.back();
    const auto [first, fresh] = seen.emplace(tensor.name, i);
    if (!fresh) {
      nodes[i].at("name").fail(fmt::format("tensor '{}' is there already, at {}; names are unique",
                                           tensor.name, nodes[first->second].at("name").where()));
    }
    total += tensor.bytes;
    if (total > kMostBytes) {
      nodes[i].at("bytes").fail(
          fmt::format("all tensors so far have {} bytes, expected at most {}", total, kMostBytes));
    }
  }
  if (std::ranges::all_of(tensors, &ProfileTensor::unused))
    list.fail("all tensors are unused, expected at least one that gets a gradient");
  return tensors;
}

// Checks that tensors consist of whole elements. Without grad_dtype, the element type matters only
// to compressors, so any even size is accepted if there is no compressor.
void check_elements(const Node& root, const Profile& profile) {
  const bool stated = root.find("grad_dtype").has_value() || profile.compressor != "none";
  const Bytes element = stated ? size_of(profile.grad_dtype) : 2;
  for (std::size_t i = 0; i < profile.tensors.size(); ++i) {
    const ProfileTensor& tensor = profile.tensors[i];
    if (tensor.bytes % element == 0 || !tensor.dtype.empty()) continue;
    root.at("tensors").as_list()[i].at("bytes").fail(fmt::format(
        "tensor '{}' has {} bytes, expected a multiple of {}{}", tensor.name, tensor.bytes, element,
        stated ? fmt::format(" (elements of {})", name_of(profile.grad_dtype)) : ""));
  }
}

void read_compressor_options(const Node& node, Profile& profile) {
  if (const auto density = node.find("density")) {
    density->fail("the density is the profile's own key: \"density\" next to \"compressor\"");
  }
  profile.compressor_options =
      read_options(node, fmt::format("compressor '{}'", profile.compressor),
                   compressor_options(profile.compressor));
  try {
    (void)compressor_of(profile);
  } catch (const InputError& error) {
    node.fail(error.what());
  }
}

// Costs may also be stored under an id that this release does not know.
bool has_two_rounds(const std::string& id) {
  return std::ranges::any_of(
      compressor_table(), [&](const CompressorRow& row) { return row.id == id && row.bits != 0; });
}

void read_compression(const Node& root, Profile& profile) {
  if (const auto node = root.find("compressors"))
    profile.compressors = compressor_costs_from(*node);
  if (const auto node = root.find("density")) {
    profile.density = node->as_number(0, 1);
    if (profile.density <= 0) node->fail("density is 0, expected a number above 0, at most 1");
  }
  const std::optional<Node> node = root.find("compressor");
  const std::optional<Node> options = root.find("compressor_options");
  if (!node) {
    if (options)
      options->fail("'compressor_options' goes with 'compressor', which is missing here");
    return;
  }
  profile.compressor = one_of(*node, "compressor", compressor_ids());
  if (profile.compressor != "none" && !profile.compressors.contains(profile.compressor)) {
    node->fail(fmt::format(
        "compressor '{0}' has no costs here, expected \"compressors\": {{\"{0}\": {{\"compress\", "
        "\"decompress\"}}}}: `mergewise calibrate --compressor {0}` measures them",
        profile.compressor));
  }
  if (options) read_compressor_options(*options, profile);
}

std::map<int, MeshCosts> read_meshes(const Node& list) {
  std::map<int, MeshCosts> meshes;
  for (const Node& node : list.as_list()) {
    node.allow_keys({"shard_ranks", "all_gather", "reduce_scatter", "all_reduce", "int8", "int4",
                     "shared_link", "slowdown"});
    MeshCosts mesh{read_model(node.at("all_gather")), read_model(node.at("reduce_scatter")),
                   read_model(node.at("all_reduce"))};
    for (const char* id : {"int8", "int4"}) {
      if (const auto cost = node.find(id)) mesh.quantized[id] = read_model(*cost);
    }
    if (const auto shared = node.find("shared_link")) mesh.shared_link = shared->as_number(0, 1);
    if (const auto own = node.find("slowdown")) mesh.slowdown = own->as_number(0, kMaxSlowdown);
    const Node ranks = node.at("shard_ranks");
    if (!meshes.emplace(static_cast<int>(ranks.as_integer(1, kMaxProfileRanks)), mesh).second) {
      ranks.fail("an earlier mesh has the same shard_ranks, expected each once: leave one out");
    }
  }
  return meshes;
}

void read_overlap_costs(const Node& root, Profile& profile) {
  if (const auto node = root.find("slowdown")) profile.slowdown = node->as_number(0, kMaxSlowdown);
  if (const auto node = root.find("measured_on_cpu")) profile.measured_on_cpu = node->as_bool();
  constexpr Nanoseconds kLongestKernel = 1e9;
  if (const auto node = root.find("queueing_ns"))
    profile.queueing_ns = node->as_number(-kLongestKernel, kLargest);
  if (const auto node = root.find("has_idle_costs")) profile.has_idle_costs = node->as_bool();
  if (const auto node = root.find("all_reduce_measured_bytes"))
    profile.all_reduce_measured_bytes = node->as_integer(0, kMostBytes);
  if (const auto node = root.find("bucket_latency_ns"))
    profile.bucket_latency_ns = cost_number(*node);
  if (const auto node = root.find("slowdown_ns_per_byte"))
    profile.slowdown_ns_per_byte = cost_number(*node);
  if (const auto node = root.find("slowdown_ns_per_sharded_byte"))
    profile.slowdown_ns_per_sharded_byte = cost_number(*node);
  if (const auto node = root.find("optimizer_ns")) profile.optimizer_ns = cost_number(*node);
  if (const auto node = root.find("checkpointing")) profile.checkpointing = node->as_bool();
  if (const auto node = root.find("includes_slowdown")) profile.includes_slowdown = node->as_bool();
  if (const auto node = root.find("bucket_overhead_ns"))
    profile.bucket_overhead_ns = cost_number(*node);
  if (const auto node = root.find("bucket_copy_ns_per_byte"))
    profile.bucket_copy_ns_per_byte = cost_number(*node);
}

void note_unknown_keys(const Node& root, Profile& profile) {
  static const Words kKeys{"schema",
                           "name",
                           "forward_ns",
                           "tensors",
                           "all_reduce",
                           "all_gather",
                           "reduce_scatter",
                           "all_to_all",
                           "compressors",
                           "compressor",
                           "density",
                           "compressor_options",
                           "ranks",
                           "batch",
                           "grad_dtype",
                           "accumulation",
                           "options",
                           "pack",
                           "unpack",
                           "update",
                           "param_dtype",
                           "meshes",
                           "segments",
                           "measured_on_cpu",
                           "slowdown",
                           "includes_slowdown",
                           "checkpointing",
                           "bucket_latency_ns",
                           "queueing_ns",
                           "has_idle_costs",
                           "all_reduce_measured_bytes",
                           "slowdown_ns_per_byte",
                           "slowdown_ns_per_sharded_byte",
                           "optimizer_ns",
                           "bucket_overhead_ns",
                           "bucket_copy_ns_per_byte",
                           "find_unused_parameters"};
  for (const auto& [key, value] : root.as_map()) {
    const std::string& name = key.text();
    if (std::ranges::contains(kKeys, name)) continue;
    const std::string hint = nearest(name, kKeys);
    profile.notes.push_back(
        fmt::format("{}: key '{}' does not belong to a profile and is ignored{}", key.where(), name,
                    hint.empty() ? "" : fmt::format(" (did you mean '{}'?)", hint)));
  }
}

}  // namespace

CostModel cost_model_from(const Node& node) { return read_model(node); }

std::map<std::string, CompressorCost> compressor_costs_from(const Node& node) {
  std::map<std::string, CompressorCost> costs;
  for (const auto& [id, cost] : node.as_map()) {
    const std::string name = spelled_as(id.text(), compressor_ids());
    Words keys{"compress", "decompress"};
    if (has_two_rounds(name)) keys.insert(keys.end(), {"reduce", "rounds"});
    cost.allow_keys(keys);
    CompressorCost read{read_model(cost.at("compress")), read_model(cost.at("decompress"))};
    if (const auto model = cost.find("reduce")) read.reduce = read_model(*model);
    if (const auto model = cost.find("rounds")) read.rounds = read_model(*model);
    costs[name] = std::move(read);
  }
  return costs;
}

Profile profile_from(const Node& root) {
  reject_other_kind(root, "profile");
  const Node schema = root.at("schema");
  if (schema.as_string() != kProfileSchema) {
    schema.fail(fmt::format("schema is '{}', expected '{}'", schema.as_string(), kProfileSchema));
  }
  Profile profile;
  profile.name = root.at("name").as_string();
  profile.forward_ns = cost_number(root.at("forward_ns"));
  profile.tensors = read_tensors(root.at("tensors"));
  if (const auto node = root.find("all_reduce")) profile.all_reduce = read_collective(*node);
  if (const auto node = root.find("all_gather")) profile.all_gather = read_collective(*node);
  if (const auto node = root.find("reduce_scatter")) {
    profile.reduce_scatter = read_collective(*node);
  }
  if (const auto node = root.find("all_to_all")) profile.all_to_all = read_collective(*node);
  read_compression(root, profile);
  if (const auto node = root.find("ranks")) {
    profile.ranks = static_cast<int>(node->as_integer(1, kMaxProfileRanks));
  }
  // Older profiles may have any remark under this key, which was then ignored.
  if (const auto node = root.find("batch"); node && node->is_scalar()) {
    const OptionValue value = parse_value(node->text());
    if (const auto* batch = std::get_if<std::int64_t>(&value); batch != nullptr && *batch > 0)
      profile.batch = *batch;
  }
  if (const auto node = root.find("grad_dtype")) profile.grad_dtype = read_grad_dtype(*node);
  if (const auto node = root.find("accumulation")) {
    profile.accumulation = static_cast<int>(node->as_integer(1, kMaxAccumulation));
  }
  if (const auto node = root.find("options")) profile.options = read_strategy_options(*node);
  if (const auto node = root.find("pack")) profile.pack = read_model(*node);
  if (const auto node = root.find("unpack")) profile.unpack = read_model(*node);
  if (const auto node = root.find("update")) profile.update = read_model(*node);
  if (const auto node = root.find("param_dtype")) {
    profile.param_dtype = grad_dtypes().at(one_of(*node, "param_dtype", {"fp32", "bf16", "fp16"}));
  }
  if (const auto node = root.find("meshes")) profile.meshes = read_meshes(*node);
  if (const auto node = root.find("segments"))
    profile.segments = read_segments(*node, std::ssize(profile.tensors));
  read_overlap_costs(root, profile);
  if (const auto node = root.find("find_unused_parameters"))
    profile.find_unused_parameters = node->as_bool();
  if (std::ranges::any_of(profile.tensors, &ProfileTensor::unused))
    profile.find_unused_parameters = true;
  check_elements(root, profile);
  note_unknown_keys(root, profile);
  return profile;
}

Profile load_profile(const std::filesystem::path& file) {
  return profile_from(parse_file(file, kDataLimits));
}

}  // namespace mergewise
