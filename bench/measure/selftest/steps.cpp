// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/selftest/steps.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/control/collective_timeout.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/measure/selftest/in_child.hpp"
#include "bench/result/result.hpp"
#include "bench/result/result_directory.hpp"
#include "bench/runtime/backend/gpu_variables.hpp"
#include "bench/runtime/collective/nccl_conf.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cstring>
#include <fstream>

namespace mergewise::selftest {
namespace {

using nlohmann::json;

// They cover sums of each type, gathers of fixed and of varying size, and an all-to-all.
constexpr std::array kSummedWith{"none", "fp16", "bf16", "topk", "dgc", "int8"};

// NCCL hangs unless the GPU has room for the thread blocks of all ranks.
constexpr int kCtasOnSharedGpu = 2;

// It is a file, so that Python imports nothing from the current directory.
constexpr const char* kStartTraining = R"(import importlib.util, runpy, sys
missing = [name for name in ("torch", "mergewise") if not importlib.util.find_spec(name)]
if missing or sys.version_info < (3, 10):
    why = "has no " + missing[0] if missing else "is older than 3.10"
    print("selftest skipped: this Python %s: choose another with --python" % why)
else:
    runpy.run_module("mergewise._selftest", run_name="__main__")
)";

constexpr const char* kSimulatedModel = R"(
schema: mergewise/model/1
name: three_layers
forward_ms: 1
tensors:
  - {name: third.weight, bytes: 400000, backward_ms: 1}
  - {name: second.weight, bytes: 400000, backward_ms: 20}
  - {name: first.weight, bytes: 400000, backward_ms: 20}
)";

Outcome needs_gpu() { return {Verdict::kSkipped, "it needs a GPU"}; }

std::string in_milliseconds(Stamp time) {
  return fmt::format("{}ms", std::max<Stamp>(time / 1'000'000, 1));
}

// A run names the causes of a hang when its timeout ends, which must be before it is killed. The
// rest of the time is for its start and for stopping NCCL. A very short timeout would blame ranks
// that are merely slow.
Stamp run_timeout(Stamp time_left) {
  constexpr Stamp kShortest = 5'000'000'000;
  return std::clamp(time_left * 2 / 3, kShortest, static_cast<Stamp>(RunConfig().deadline_ns));
}

// The self-test has no --timeout, and derives that of its runs from its budget.
std::string with_own_advice(std::string error) {
  if (const std::size_t at = error.find(kLongerTimeoutAdvice); at != std::string::npos)
    error.replace(at, kLongerTimeoutAdvice.size(), "give a larger --budget");
  return error;
}

std::string appended_to(const char* variable, const std::string& directory) {
  const char* const before = std::getenv(variable);
  return before == nullptr || *before == '\0' ? directory : before + (":" + directory);
}

// A wheel's launcher passes its own path as argv[0], and its Python is next to it.
std::string default_python() {
  const auto beside = std::filesystem::path(program_invocation_name).parent_path() / "python3";
  return beside.is_absolute() && std::filesystem::exists(beside) ? beside.string() : "python3";
}

// Returns where Python can import the packages of this checkout, bundle or wheel, or "". A wheel's
// are linked, since another Python may not fit their neighbours.
std::filesystem::path own_packages(const std::filesystem::path& scratch) {
  if (!source_directory().empty()) return source_directory() / "python";
  for (const auto& entry : std::filesystem::directory_iterator(modules_directory().parent_path())) {
    const std::filesystem::path& file = entry.path();
    if (file.extension() == ".whl" && file.stem().string().starts_with("mergewise")) return file;
    if (file.filename() != "_selftest.py") continue;
    for (const char* name : {"mergewise", "mergewise_torch"}) {
      std::filesystem::create_symlink(file.parent_path().parent_path() / name, scratch / name);
    }
    return scratch;
  }
  return {};
}

// NCCL_ALGO=Tree leaves NCCL no all-gather. A benchmark skips the cases that need one, and goes on.
json without_refused_cases(json result) {
  if (nccl_setting("NCCL_ALGO").value_or("").empty()) return result;
  json::array_t cases = result.at("cases");
  std::erase_if(cases, [](const json& one) { return one.at("status") == "skipped"; });
  if (!cases.empty()) result["cases"] = cases;
  return result;
}

std::string summed_compressors(const json& result) {
  std::vector<std::string> verified;
  std::vector<std::string> skipped;
  std::string reason;
  for (const json& one : result.at("cases")) {
    const bool is_skipped = one.at("status") == "skipped";
    std::vector<std::string>& names = is_skipped ? skipped : verified;
    const std::string name = one.at("compressor");
    add_if_new(names, name);
    if (is_skipped) one.at("reason").get_to(reason);
  }
  if (skipped.empty()) return join(verified);
  return fmt::format("{}; {} could not be tested: {}", join(verified), join_with_and(skipped),
                     reason);
}

}  // namespace

Outcome judge_result(const json& result, bool overlap) {
  const json& cases = result.at("cases");
  for (const json& one : cases) {
    if (one.at("status") == "ok" && one.at("verified") == true) continue;
    return {Verdict::kFailed, one.at("reason")};
  }
  if (cases.empty()) return {Verdict::kFailed, "the run measured no case"};
  if (!overlap) return {Verdict::kPassed, "the sums are right"};
  const json& first = cases.front();
  const json& breakdown = first.at("breakdown");
  if (breakdown.is_null())
    return {Verdict::kFailed, "no time was left to record the overlap: give more with --budget"};
  const double hidden = breakdown.at("hidden_ns");
  if (hidden <= 0) return {Verdict::kFailed, "no communication overlapped with the backward pass"};
  std::string text =
      fmt::format("an iteration takes {}, and {:.0f} % of its communication is hidden",
                  human_time(first.at("summary").at("median_ns")),
                  100 * hidden / breakdown.at("busy_ns").get<double>());
  const GpuClocks clocks = first.value("clocks", GpuClocks());
  if (!clocks.slowed_by().empty()) text += ", throttled by " + join(clocks.slowed_by());
  if (first.contains("compute")) text += ". " + compute_text(first["compute"].get<GpuCompute>());
  return {Verdict::kPassed, text};
}

// The ranks meet on the loopback interface, so nothing leaves this host.
Steps::Steps(const Settings& options)
    : options_(options),
      out_(std::filesystem::absolute(options.out.empty() ? scratch_.path() : options.out)),
      variables_{{"TMPDIR", scratch_.path()},
                 {"GLOO_SOCKET_IFNAME", "lo"},
                 {"NCCL_SOCKET_IFNAME", "=lo"},
                 {"NCCL_SOCKET_FAMILY", "AF_INET"},
                 {"NCCL_NET", "Socket"}} {}

void Steps::begin(const std::string& name, Stamp deadline) {
  name_ = name;
  begun_ = now();
  deadline_ = deadline;
}

ChildResult Steps::start(Command command) const {
  command.variables.insert_range(variables_);
  return run_child(command, out_ / (name_ + ".log"), deadline_, options_.stop_requested);
}

Outcome Steps::failure(const ChildResult& ending) const {
  if (ending.kind == ChildResult::Kind::kInterrupted)
    return {Verdict::kFailed, "it was interrupted"};
  if (ending.kind == ChildResult::Kind::kTimedOut) {
    return {Verdict::kFailed,
            fmt::format("it did not end within {}: it hangs, or needs a larger --budget",
                        human_time(static_cast<Nanoseconds>(deadline_ - begun_)))};
  }
  const std::vector<std::string> lines = last_lines(ending.errors, 1);
  const std::string last = lines.empty() ? "" : ": " + lines.back();
  if (ending.kind == ChildResult::Kind::kTooMuchOutput)
    return {Verdict::kFailed, "it printed without end" + last};
  if (ending.kind == ChildResult::Kind::kCrashed) {
    return {Verdict::kFailed, fmt::format("it crashed with signal {}{}", ending.code, last)};
  }
  constexpr std::string_view kError = "mergewise: ";
  for (const std::string& line : last_lines(ending.errors)) {
    if (line.starts_with(kError) && !line.starts_with("mergewise: note: "))
      return {Verdict::kFailed, with_own_advice(line.substr(kError.size()))};
  }
  return {Verdict::kFailed,
          fmt::format("it exited with {} and without a verdict{}", ending.code, last)};
}

Outcome Steps::with_cause_of_hang(Outcome outcome, const ChildResult& ending) const {
  if (ending.kind == ChildResult::Kind::kTimedOut && gpus() > 1)
    outcome.detail += fmt::format("; the usual cause of a hang is {}", kBrokenPeerAccess);
  return outcome;
}

Outcome Steps::reported(const ChildResult& ending) const {
  const bool clean = ending.kind == ChildResult::Kind::kExited && ending.code == 0;
  for (const std::string& line : last_lines(ending.errors)) {
    if (line.starts_with(kFailedMark))
      return {Verdict::kFailed, line.substr(std::strlen(kFailedMark))};
    if (clean && line.starts_with(kPassedMark))
      return {Verdict::kPassed, line.substr(std::strlen(kPassedMark))};
    if (clean && line.starts_with(kSkippedMark))
      return {Verdict::kSkipped, line.substr(std::strlen(kSkippedMark))};
  }
  return failure(ending);
}

Outcome Steps::in_child(const std::string& step) const {
  return reported(start({{program_file(), "selftest", "--child", step}, own_variables_}));
}

void Steps::read_machine(const json& facts) {
  facts.at("models").get_to(machine_.gpus);
  const std::vector<std::string> uuids = facts.at("uuids");
  // Ranks take the GPUs in order, and must not get one that is too old.
  if (facts.at("all_usable") == false) variables_["CUDA_VISIBLE_DEVICES"] = join(uuids, ",");
  const auto version = [&](const char* library) {
    const json& found = facts.at("libraries").at(library);
    return found.is_null() ? "unknown" : found.get<std::string>();
  };
  machine_.emulated = facts.at("emulated");
  facts.at("driver").get_to(machine_.driver);
  machine_.nccl = version("nccl");
  machine_.cublas = version("cublas");
}

Outcome Steps::devices() {
  Outcome outcome = in_child("devices");
  if (outcome.verdict != Verdict::kPassed) return outcome;
  read_machine(json::parse(outcome.detail));
  if (gpus() == 1) {
    own_variables_["NCCL_MULTI_RANK_GPU_ENABLE"] = "1";
    // NCCL ignores an empty variable, and then also its line in nccl.conf.
    for (const std::string& name : variables_that_override({.max_ctas = kCtasOnSharedGpu}))
      own_variables_[name] = "";
  }
  return {Verdict::kPassed, counted(gpus(), "GPU") + " can be used"};
}

Outcome Steps::kernels() { return gpus() > 0 ? in_child("kernels") : needs_gpu(); }

Outcome Steps::streams() { return in_child(gpus() > 0 ? "streams" : "cpu_streams"); }

Outcome Steps::convolution() { return gpus() > 0 ? in_child("convolution") : needs_gpu(); }

// Any costs will do. They spare the run its calibration, which is slow on a shared GPU.
std::filesystem::path Steps::write_profile() const {
  const json cost{{"model", "linear"}, {"a_ns", 50e3}, {"b_ns_per_byte", 1}};
  json profile{{"schema", "mergewise/profile/1"},
               {"name", "selftest"},
               {"forward_ns", 100e3},
               {"all_reduce", cost},
               {"all_gather", cost},
               {"all_to_all", cost}};
  for (const char* id : std::span(kSummedWith).subspan(1))
    profile["compressors"][id] = {{"compress", cost}, {"decompress", cost}};
  for (const int elements : {1, 53, machine_.emulated ? 515 : 300'007, 129}) {
    profile["tensors"].push_back({{"name", fmt::format("layer{}.weight", elements)},
                                  {"bytes", 4 * elements},
                                  {"backward_ns", 100e3}});
  }
  auto file = scratch_.path() / "profile.json";
  write_file(file, profile.dump());
  return file;
}

Outcome Steps::run_config(json config, bool overlap) const {
  config["name"] = "selftest";
  config["deadline"] = in_milliseconds(run_timeout(deadline_ - now()));
  if (gpus() > 0) config.update({{"device", "cuda"}, {"collective", "nccl"}});
  const auto file = scratch_.path() / "config.json";
  write_file(file, config.dump());
  // The directory is new, so an earlier result cannot pass for this run's.
  const auto directory = scratch_.path() / name_;
  const ChildResult ending =
      start({{program_file(), "run", file, "--out", directory, "--no-report"}, own_variables_});
  const json result = json::parse(std::ifstream(directory / "result.json"), nullptr, false);
  if (result.is_discarded()) return with_cause_of_hang(failure(ending), ending);
  const std::filesystem::path copy = out_ / (name_ + ".json");
  keep_foreign_file(copy);
  write_file(copy, result.dump());
  Outcome outcome = judge_result(without_refused_cases(result), overlap);
  if (ending.kind == ChildResult::Kind::kExited &&
      (ending.code == 0 || (result.at("complete") == true && outcome.verdict == Verdict::kFailed)))
    return outcome;
  return with_cause_of_hang(failure(ending), ending);
}

Outcome Steps::sums() const {
  const int ranks = std::max(gpus(), 2);
  json config{{"workloads", {{{"profile", write_profile()}}}},
              {"strategies", {"wfbp"}},
              {"compressors", kSummedWith},
              {"ranks", {ranks}},
              {"iterations", {{"block", 1}, {"max", 1}}}};
  const bool shared = gpus() == 1;
  if (shared) config["nccl"] = {{"max_ctas", kCtasOnSharedGpu}};
  if (gpus() > 1) config["nccl_sweep"] = json::array({{{"register_buffers", true}}});
  if (machine_.emulated) config["strategies"] = {"single"};
  Outcome outcome = run_config(config, false);
  if (outcome.verdict != Verdict::kPassed) return outcome;
  const json result = json::parse(std::ifstream(out_ / (name_ + ".json")));
  return {Verdict::kPassed, fmt::format("{}{} get the right sums with {}", counted(ranks, "rank"),
                                        shared ? " on one GPU" : "", summed_compressors(result))};
}

Outcome Steps::nccl() { return gpus() > 0 ? sums() : needs_gpu(); }

Outcome Steps::gloo() {
  return gpus() == 0 ? sums() : Outcome{Verdict::kSkipped, "NCCL takes its place on GPUs"};
}

Outcome Steps::replay() {
  const bool real = gpus() > 0 && !machine_.emulated;
  json config{{"strategies", json::array({"wfbp", "ddp"})},
              {"ranks", {gpus() > 0 ? gpus() : 2}},
              {"iterations", {{"block", 5}, {"max", 10}}}};
  std::string what = "simulated compute on 2 ranks of the CPU";
  if (gpus() == 0) {
    config["workloads"] = {{{"file", scratch_.path() / "model.yaml"}}};
    write_file(scratch_.path() / "model.yaml", kSimulatedModel);
  } else {
    config["compute"] = {
        {"mode", "gemm"}, {"precision", "mixed"}, {"priority", "equal"}, {"host", "none"}};
    config["workloads"].push_back(real ? json{{"model", "resnet18"}, {"batch", 32}}
                                       : json{{"file", configs_directory() / "models/tiny.yaml"}});
    if (gpus() == 1) config["link"] = {{"a_us", 20}, {"gbps", 100}, {"ranks", 8}};
    what = fmt::format("{} on {}{}", real ? "resnet18" : "a tiny model", counted(gpus(), "GPU"),
                       gpus() == 1 ? " with an emulated link" : "");
  }
  if (machine_.emulated) config["iterations"] = {{"block", 1}, {"max", 1}};
  // The run's own budget does not count its start.
  config["budget"] = in_milliseconds((deadline_ - now()) * 4 / 5);
  Outcome outcome = run_config(config, !machine_.emulated);
  outcome.detail = what + ": " + outcome.detail;
  if (machine_.emulated && outcome.verdict == Verdict::kPassed)
    outcome.detail += "; emulated GPUs show no overlap";
  return outcome;
}

Outcome Steps::pytorch() {
  const auto script = scratch_.path() / "train.py";
  write_file(script, kStartTraining);
  Command command{{options_.python.empty() ? default_python() : options_.python, script,
                   std::to_string(machine_.emulated ? 0 : gpus())}};
  if (const auto packages = own_packages(scratch_.path()); !packages.empty())
    command.variables["PYTHONPATH"] = appended_to("PYTHONPATH", packages);
  if (std::getenv("MERGEWISE_PROGRAM") == nullptr)
    command.variables["MERGEWISE_PROGRAM"] = program_file();
  const ChildResult ending = start(command);
  if (ending.kind != ChildResult::Kind::kExited || ending.code != kNotStarted)
    return with_cause_of_hang(reported(ending), ending);
  return {Verdict::kSkipped, "Python cannot be started: choose one with --python"};
}

}  // namespace mergewise::selftest
