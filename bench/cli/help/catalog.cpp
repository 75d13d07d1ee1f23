// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/help/catalog.hpp"

namespace mergewise {
namespace {

constexpr const char* kBenchmark = "Benchmark a machine or cluster";
constexpr const char* kReport = "Report the results";
constexpr const char* kTrack = "Track regressions in CI";
constexpr const char* kPredict = "Tools to predict without running";
constexpr const char* kTrain = "Tools for your own training";
constexpr const char* kAbout = "About this program";

constexpr CommandSummary kCommandSummaries[] = {
    {kBenchmark, "run", "Measure the step time and the overlap of each strategy"},
    {kBenchmark, "selftest", "Test this installation and its GPUs in two minutes"},
    {kBenchmark, "check", "Find slow links and mismatched hosts in a cluster"},
    {kBenchmark, "list", "List the strategies, models, clusters, configs and other ids"},
    {kReport, "report", "Print a result, or make its HTML page, CSV tables or figures"},
    {kReport, "rank", "Rank the strategies over several launches of one config"},
    {kTrack, "compare", "Report regressions between two sets of results"},
    {kTrack, "ab", "Run two benchmarks interleaved, and report regressions"},
    {kTrack, "history", "Store results over time, and find sudden or gradual slowdowns"},
    {kPredict, "simulate", "Predict step time and memory for buckets, compressors and FSDP"},
    {kPredict, "reproduce", "Recompute the results of the published papers"},
    {kPredict, "calibrate", "Measure collectives and layers, and write a profile for `plan`"},
    {kPredict, "import", "Make a model or cluster file from a trace or from nccl-tests"},
    {kPredict, "describe", "Show a model's layers, tensors and times"},
    {kTrain, "export", "Time your PyTorch model, and write a model file"},
    {kTrain, "recommend", "Measure which buckets are the fastest for one model"},
    {kTrain, "plan", "Compute one strategy's buckets, and export them to a framework"},
    {kTrain, "diagnose", "Find in profiler traces why your training waits, and what helps"},
    {kAbout, "help", "Print a command's options and examples"},
    {kAbout, "version", "Print the version, the commit and the CUDA targets"},
    {kAbout, "completion", "Print the completion script for bash, zsh or fish"}};

constexpr OptionGroup kGroupsOfRun[] = {
    {"What to measure",
     "--model --batch --strategy --bucket-cap-mb --compressor --option --comm-ratio"},
    {"Where",
     "--device --ranks --link --cluster --network-gbps --network-latency-us --accelerator"},
    {"How long", "--samples --budget --launches --resume --dry-run"},
    {"Output", "--out --format --json --verbose --baseline --no-report --nvtx --framework"},
    {"Details of the model",
     "--file --sequence-length --image-size --lora --arithmetic --host --grad-dtype "
     "--accumulation"},
    {"Your own strategy", "--strategy-command --strategy-timeout"},
    {"With one process per rank, started by a launcher or by hand",
     "--rank --world-size --local-rank --rendezvous --interface --address"}};

// An example is never wrapped, so it has at most 78 columns.
constexpr HelpExample kHelpExamples[] = {
    {"run", "Take a first measurement on this machine", "mergewise run demo"},
    {"run", "Sweep DDP's bucket size on this host's GPUs",
     "mergewise run --model resnet50 --batch 128 --bucket-cap-mb 1,5 --device cuda"},
    {"run", "Measure a cluster, with one process per GPU",
     "srun -K -N2 --ntasks-per-node=8 --gpus-per-node=8 -c2 mergewise run cluster"},
    {"recommend", "On one machine, with a GPU's layer times and an emulated link",
     "mergewise recommend --model resnet50 --accelerator v100 --link 50,10"},
    {"recommend", "On a cluster, with one process per GPU",
     "srun -c2 mergewise recommend --model resnet50 --batch 64 --device cuda"},
    {"check", "Check two local ranks", "mergewise check --ranks 2"},
    {"check", "Check a cluster's GPUs and links, with one process per GPU",
     "srun -c2 mergewise check --device cuda"},
    {"selftest", "Test this host's GPUs, or else its CPU", "mergewise selftest"},
    {"selftest", "Repeat one step with more time", "mergewise selftest --only streams --budget 5m"},
    {"calibrate", "Measure the collectives between four local ranks",
     "mergewise calibrate --ranks 4"},
    {"calibrate", "Write a model's profile on a cluster, with one process per GPU",
     "srun -c2 mergewise calibrate --model resnet50 --batch 64 --device cuda"},
    {"simulate", "Find the best setting for one machine with eight RTX 4090",
     "mergewise simulate --model gpt2 --batch 8 --gpu rtx4090 --gpus-per-node 8"},
    {"simulate", "Find it for Llama on 64 H100",
     "mergewise simulate --model llama_3_8b --cluster h100_nvlink --ranks 64"},
    {"simulate", "Rank the strategies of the config standard on four nodes",
     "mergewise simulate standard --gpu a100 --nodes 4 --network-gbps 25"},
    {"plan", "Write the plan that a run has measured",
     "mergewise plan out/demo --strategy ddp -o plan.json"},
    {"plan", "Print good buckets for Llama on 64 H100",
     "mergewise plan --model llama_3_8b --cluster h100_nvlink --ranks 64"},
    {"plan", "Print the optimal buckets as PyTorch's bucket_cap_mb_list",
     "mergewise plan --profile profile.json --strategy optimal --export ddp"},
    {"import", "Make a model file from a trace of torch.profiler",
     "mergewise import torch-trace trace.json -o my_model.yaml"},
    {"import", "Make a cluster file from a directory of nccl-tests logs",
     "mergewise import nccl-tests logs -o my_cluster.yaml"},
    {"import torch-trace", "Write a model file",
     "mergewise import torch-trace trace.json -o my_model.yaml"},
    {"import torch-trace", "Print it, with another name",
     "mergewise import torch-trace trace.json --name my_model"},
    {"import timings", "Write a model file",
     "mergewise import timings timings.json -o my_model.yaml"},
    {"import timings", "Print it", "mergewise import timings timings.json"},
    {"reproduce", "Recompute one paper", "mergewise reproduce omgs"},
    {"reproduce", "Recompute all that needs no published data files", "mergewise reproduce all"},
    {"diagnose", "Diagnose a training run from the traces of its ranks",
     "mergewise diagnose traces"},
    {"diagnose", "Explain the exposed time of every case of a result",
     "mergewise diagnose out/demo/result.json"},
    {"rank", "Pool the runs in out/standard/launch-1, launch-2 and so on",
     "mergewise rank out/standard"},
    {"rank", "Print their verdict as JSON", "mergewise rank out/standard --json --no-report"},
    {"describe", "Show the layers of a built-in model", "mergewise describe resnet50"},
    {"describe", "Print it as a model file to edit, with the layer times of an A100",
     "mergewise describe bert_base --batch 32 --accelerator a100 --format yaml"},
    {"list", "List the strategies and their options", "mergewise list strategies"},
    {"list", "List all ids as JSON", "mergewise list --json"},
    {"version", "Describe this build, as for a bug report", "mergewise version"},
    {"version", "Describe it as JSON", "mergewise version --json"},
    {"completion", "In ~/.bashrc", "source <(mergewise completion bash)"},
    {"completion", "In ~/.zshrc, after compinit", "source <(mergewise completion zsh)"},
    {"completion", "In ~/.config/fish/config.fish", "mergewise completion fish | source"},
    {"help", "Print the help of a command", "mergewise help simulate"},
    {"help", "Print that of a subcommand", "mergewise help history add"}};

}  // namespace

std::span<const CommandSummary> command_summaries() { return kCommandSummaries; }

std::span<const OptionGroup> option_groups(std::string_view command) {
  return command == "mergewise run" ? kGroupsOfRun : std::span<const OptionGroup>();
}

std::span<const HelpExample> help_examples() { return kHelpExamples; }

}  // namespace mergewise
