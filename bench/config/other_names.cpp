// SPDX-License-Identifier: Apache-2.0
#include "bench/config/other_names.hpp"

#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <utility>

namespace mergewise {
namespace {

// The first entry counts whose flag or key is valid where the name was typed. Beside `advice`,
// those two only select the commands and the maps for which it holds.
struct OtherName {
  std::string_view typed;   // ids between spaces
  std::string_view flag{};  // may have a value after a space
  std::string_view key{};
  std::string_view advice{};  // takes the place of "did you mean"
};

constexpr const char* kAutomaticWarmUp = "the warm-up is automatic, so leave it out";
constexpr const char* kWarmUps =
    "w warmup warm_up warmups warmup_iters warmup_steps warmup_runs "
    "num_warmup warmup_iterations warmup_time";

constexpr const char* kDensities = "density topk top_k sparsity compress_ratio compression_ratio";
constexpr OtherName kOtherNames[] = {
    {.typed = kWarmUps, .flag = "budget", .key = "iterations", .advice = kAutomaticWarmUp},
    {.typed = kWarmUps, .key = "block", .advice = kAutomaticWarmUp},
    {.typed = "n iterations iters niters num_iters num_iterations steps num_steps max_steps "
              "samples max_samples",
     .flag = "samples",
     .key = "iterations"},
    {.typed = "n count iters steps samples max_samples", .key = "max"},
    {.typed = "min_samples min_iters min_iterations",
     .flag = "samples",
     .advice = "a steady case stops after 10 samples, and --samples sets their maximum"},
    {.typed = "r runs min_runs max_runs num_runs repeat repeats repetitions reps trials",
     .flag = "launches"},
    {.typed = "runs repeat repeats repetitions trials launches",
     .key = "iterations",
     .advice = "repeat a run with --launches N, or set its samples with `iterations`"},
    {.typed = "time min_time max_time duration time_limit", .flag = "budget", .key = "budget"},
    {.typed = "timeout",
     .key = "deadline",
     .advice = "`budget` limits the run's time, and `deadline` the wait for a rank"},
    {.typed = "deadline", .flag = "timeout"},
    {.typed = "max_noise",
     .flag = "samples",
     .advice = "a config sets the noise at which a case stops, as in `iterations: {target: 0.01}`"},
    {.typed = "seed", .flag = "samples", .advice = "set `seed` in the config"},
    {.typed = "g np gpus ngpus n_gpus num_gpus num_procs nprocs workers world_size",
     .flag = "ranks",
     .key = "ranks"},
    {.typed = "nproc nproc_per_node ntasks_per_node", .flag = "gpus-per-node"},
    {.typed = "nproc nproc_per_node gpus_per_node ntasks ntasks_per_node",
     .flag = "ranks",
     .key = "ranks"},
    {.typed = "hosts nnodes num_nodes", .flag = "nodes", .key = "nodes"},
    {.typed = "nodes nnodes num_nodes hosts hostfile",
     .flag = "rendezvous",
     .key = "placement",
     .advice = "start one process for each rank on your nodes with srun, mpirun or torchrun "
               "(docs/clusters.md)"},
    {.typed = "master_addr master_port rdzv_endpoint init_method", .flag = "rendezvous"},
    {.typed = "backend nccl cuda", .flag = "device cuda", .key = "collective"},
    {.typed = "gloo cpu", .flag = "device cpu"},
    {.typed = "bandwidth gbps network", .flag = "network-gbps"},
    {.typed = "latency", .flag = "network-latency-us"},
    {.typed = "bandwidth gbps network network_gbps latency network_latency_us",
     .flag = "link",
     .key = "link"},
    {.typed = "e maxbytes", .flag = "largest"},
    {.typed = "b e minbytes maxbytes",
     .flag = "samples",
     .advice = "the model sets the sizes of the messages: --batch sets its batch, and `mergewise "
               "calibrate` times collectives by their size"},
    {.typed = "batch_size bs micro_batch_size per_device_train_batch_size",
     .flag = "batch",
     .key = "batch"},
    {.typed = "batch batch_size",
     .key = "workloads",
     .advice = "give each workload its `batch`, as in `workloads: [{model: resnet50, batch: 32}]`"},
    {.typed = "model models", .flag = "model", .key = "workloads"},
    {.typed = "file arch workload", .flag = "model"},
    {.typed = "seq_len seq_length", .flag = "sequence-length", .key = "sequence_length"},
    {.typed = "d datatype", .flag = "grad-dtype", .key = "grad_dtype"},
    {.typed = "precision dtype amp mixed_precision", .flag = "arithmetic", .key = "arithmetic"},
    {.typed = "dtype", .key = "grad_dtype"},
    {.typed = "bf16", .flag = "arithmetic bf16"},
    {.typed = "fp16 half", .flag = "arithmetic fp16"},
    {.typed = "grad_accum gradient_accumulation_steps",
     .flag = "accumulation",
     .key = "accumulation"},
    {.typed = "filter strategies", .flag = "strategy"},
    {.typed = "compression compress comm_hook ddp_comm_hook",
     .flag = "compressor",
     .key = "compressors"},
    {.typed = "fp16_allreduce fp16_compress fp16_compression", .flag = "compressor fp16"},
    {.typed = "bf16_allreduce bf16_compress bf16_compression", .flag = "compressor bf16"},
    {.typed = kDensities,
     .flag = "compressor",
     .advice = "the density is an option of the compressor, as in --compressor topk,density=0.01"},
    {.typed = kDensities,
     .key = "compressors",
     .advice = "the density is an option of the compressor, as in `compressors: [{topk: {density: "
               "0.01}}]`"},
    {.typed = "no_overlap", .flag = "strategy single"},
    {.typed = "baseline",
     .flag = "strategy",
     .advice = "the baseline is always the strategy ddp with its default buckets"},
    {.typed = "gradient_as_bucket_view",
     .flag = "samples",
     .key = "buffers",
     .advice = "the replay sends its gradients in place, unless the config has `buffers: copy`"},
    {.typed = "html",
     .flag = "no-report",
     .advice = "report.html is always written, into the directory of --out"},
    {.typed = "link",
     .flag = "network-gbps",
     .advice = "describe the network with --network-gbps and --network-latency-us"},
    {.typed = "gpu accelerator",
     .key = "compute",
     .advice = "name the GPU whose layer times stand in as in `compute: {accelerator: v100}`, or "
               "measure yours with `device: cuda`"},
    {.typed = "bucket_cap_mb",
     .key = "strategies",
     .advice = "give DDP its caps as in `strategies: [{ddp: {bucket_cap_mb: [1, 25]}}]`, or with "
               "--bucket-cap-mb"},
    {.typed = "list", .flag = "dry-run"},
    {.typed = "config", .flag = "comm-ratio", .advice = "give the config without a flag"},
    {.typed = "export_json output_dir out_dir outdir", .flag = "out"},
    {.typed = "out output output_dir",
     .key = "workloads",
     .advice = "give the directory on the command line, with --out"},
    {.typed = "csv export_csv", .flag = "format csv"},
    {.typed = "md markdown export_markdown", .flag = "format markdown"},
    {.typed = "q quiet silent",
     .flag = "budget",
     .advice = "the progress goes to standard error, and the result to standard output"},
    {.typed = "bucket_cap_mb", .flag = "bucket-cap-mb"},
    {.typed = "bucket_cap_mb", .flag = "option bucket_cap_mb=N"},
    {.typed = "ddp_bucket_size", .flag = "option bucket_size=N"},
    {.typed = "use_distributed_optimizer", .flag = "option distributed_optimizer=true"},
    {.typed = "reduce_bucket_size", .flag = "option reduce_bucket_size=N"},
    {.typed = "cycle_time cycle_time_ms", .flag = "option cycle_ns=5ms"},
    {.typed = "fusion_threshold fusion_threshold_mb", .flag = "option fusion_bytes=64MiB"},
    {.typed = "benchmark_filter", .flag = "strategy"},
    {.typed = "benchmark_repetitions", .flag = "launches"},
    {.typed = "benchmark_format benchmark_out_format", .flag = "format"},
    {.typed = "benchmark_out", .flag = "out"},
    {.typed = "benchmark_min_time", .flag = "budget"},
    {.typed = "benchmark_list_tests", .flag = "dry-run"}};

bool lists(std::string_view ids, const std::string& id) {
  return fmt::format(" {} ", ids).contains(" " + id + " ");
}

bool is_other_name(const std::string& id) {
  return std::ranges::any_of(kOtherNames,
                             [&](const OtherName& entry) { return lists(entry.typed, id); });
}

template <typename Applies>
const OtherName* entry_for(const std::string& id, const Applies& applies) {
  const auto* found = std::ranges::find_if(kOtherNames, [&](const OtherName& entry) {
    return lists(entry.typed, id) && applies(entry);
  });
  return found == std::end(kOtherNames) ? nullptr : found;
}

bool applies_to_command(const OtherName& entry, std::span<const CommandFlag> flags) {
  const std::size_t space = entry.flag.find(' ');
  const auto flag = std::ranges::find(flags, entry.flag.substr(0, space), &CommandFlag::name);
  if (flag == flags.end()) return false;
  if (!entry.advice.empty()) return true;
  const bool takes_value = space == std::string_view::npos || flag->choices.empty() ||
                           std::ranges::contains(flag->choices, entry.flag.substr(space + 1));
  return takes_value && !flag->is_used_up;
}

// A typo is one slip of the fingers, a plural, or the first letters of the name. Two slips would
// turn --list into --link.
bool is_typo_of(std::string_view typed, std::string_view name) {
  constexpr std::size_t kShortestName = 3;
  constexpr std::size_t kShortestStart = 5;
  constexpr std::size_t kLongName = 9;
  if (typed.size() < kShortestName) return false;
  const bool is_start = name.starts_with(typed) && (typed.size() >= kShortestStart ||
                                                    name.substr(typed.size()).starts_with('_'));
  if (is_start || typed == std::string(name) + "es") return true;
  const std::size_t most_wrong = name.size() >= kLongName ? 2 : 1;
  while (!typed.empty() && !name.empty() && typed.front() == name.front()) {
    typed.remove_prefix(1);
    name.remove_prefix(1);
  }
  while (!typed.empty() && !name.empty() && typed.back() == name.back()) {
    typed.remove_suffix(1);
    name.remove_suffix(1);
  }
  const bool is_swap =
      typed.size() == 2 && name.size() == 2 && typed[0] == name[1] && typed[1] == name[0];
  return is_swap || std::max(typed.size(), name.size()) <= most_wrong;
}

bool names_size_of_buckets(const std::string& id) {
  const auto has = [&](const char* word) { return id.contains(word); };
  return has("bucket") && (id.size() <= std::strlen("buckets") || has("size") || has("cap") ||
                           has("mb") || has("bytes"));
}

// Returns the name that was mistyped, or "".
std::string mistyped(const std::string& id, std::vector<std::string> names) {
  std::erase_if(names, [&](const std::string& name) { return !is_typo_of(id, as_id(name)); });
  if (names.empty()) return "";
  const std::string best = nearest(id, names);
  return best.empty() ? names.front() : best;
}

struct OtherCommand {
  std::string_view typed;  // ids between spaces
  std::string_view words;
};

constexpr OtherCommand kOtherCommands[] = {
    {.typed = "tune autotune optimize advise", .words = "recommend"},
    {.typed = "plot show view html", .words = "report"},
    {.typed = "allreduce all_reduce all_reduce_perf", .words = "calibrate"},
    {.typed = "predict estimate", .words = "simulate"},
    {.typed = "profile trace analyze", .words = "diagnose"},
    {.typed = "diff", .words = "compare"},
    {.typed = "sweep", .words = "run"},
    {.typed = "models", .words = "list models"},
    {.typed = "strategies", .words = "list strategies"},
    {.typed = "compressors", .words = "list compressors"},
    {.typed = "configs init", .words = "list configs"}};

std::string did_you_mean(std::string_view dashes, std::string_view name) {
  return fmt::format(", did you mean '{}{}'?", dashes, name);
}

}  // namespace

std::string flag_hint(std::string_view typed, std::span<const CommandFlag> flags) {
  std::vector<std::string> unused;
  for (const CommandFlag& flag : flags) {
    if (!flag.is_used_up) unused.push_back(flag.name);
  }
  if (const std::string spelled = spelled_as(typed, unused); spelled != typed)
    return did_you_mean("--", spelled);
  std::string id = as_id(typed);
  if (!is_other_name(id) && names_size_of_buckets(id)) id = "bucket_cap_mb";
  const OtherName* entry =
      entry_for(id, [&](const OtherName& one) { return applies_to_command(one, flags); });
  if (id.starts_with("benchmark_")) {
    return ": the flags of Google Benchmark belong to the program mergewise_steps" +
           (entry == nullptr ? "" : fmt::format(", and this command has --{}", entry->flag));
  }
  if (entry != nullptr)
    return entry->advice.empty() ? did_you_mean("--", entry->flag)
                                 : ": " + std::string(entry->advice);
  // Another tool's flag is no typo, so a flag that only looks like it would mislead.
  if (is_other_name(id)) return "";
  const std::string meant = mistyped(id, std::move(unused));
  return meant.empty() ? "" : did_you_mean("--", meant);
}

std::string command_hint(std::string_view typed, std::span<const std::string> commands) {
  const std::string id = as_id(typed);
  for (const OtherCommand& entry : kOtherCommands) {
    const std::string_view command = entry.words.substr(0, entry.words.find(' '));
    if (lists(entry.typed, id) && std::ranges::contains(commands, command))
      return did_you_mean("", entry.words);
  }
  const std::string meant = mistyped(id, {commands.begin(), commands.end()});
  return meant.empty() ? "" : did_you_mean("", meant);
}

std::string key_hint(std::string_view typed, std::span<const std::string> keys) {
  const OtherName* entry = entry_for(
      as_id(typed), [&](const OtherName& one) { return std::ranges::contains(keys, one.key); });
  if (entry == nullptr) return "";
  return entry->advice.empty() ? did_you_mean("", entry->key)
                               : ": " + std::string(entry->advice) + ".";
}

}  // namespace mergewise
