// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/control/rank.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/net/socket.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <string_view>

namespace mergewise {
namespace {

/// The names of the environment variables that a launcher sets.
struct Launcher {
  RankSource source;
  const char* rank;
  const char* size;
  const char* local_rank;
};

constexpr Launcher kTorch{RankSource::kTorchVariables, "RANK", "WORLD_SIZE", "LOCAL_RANK"};
constexpr Launcher kOpenMpi{RankSource::kOpenMpi, "OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE",
                            "OMPI_COMM_WORLD_LOCAL_RANK"};

/// MPICH's launcher names the local rank; Slurm's pmi2 does not, but its tasks are the ranks.
Launcher pmi_launcher(const VariableLookup& environment) {
  for (const char* local : {"MPI_LOCALRANKID", "PMI_LOCAL_RANK"}) {
    if (environment(local)) return {RankSource::kPmi, "PMI_RANK", "PMI_SIZE", local};
  }
  const bool task = environment("SLURM_PROCID") == environment("PMI_RANK");
  return {RankSource::kPmi, "PMI_RANK", "PMI_SIZE", task ? "SLURM_LOCALID" : "MPI_LOCALRANKID"};
}

std::optional<std::int64_t> parse_integer(std::string_view text) {
  std::int64_t value = 0;
  const char* end = text.data() + text.size();
  const auto parsed = std::from_chars(text.data(), end, value);
  if (parsed.ec != std::errc{} || parsed.ptr != end) return std::nullopt;
  return value;
}

int variable(const char* name, const std::string& text) {
  const auto value = parse_integer(text);
  if (!value || *value < 0 || *value > 1'000'000) {
    throw InputError(
        fmt::format("{}='{}' is not a rank or a number of ranks: expected an integer "
                    "from 0 on; unset it or set it right",
                    name, text));
  }
  return static_cast<int>(*value);
}

RankIdentity checked(RankIdentity identity, std::string_view rank_name,
                     std::string_view size_name) {
  if (identity.size < 1 || identity.rank < 0 || identity.rank >= identity.size) {
    throw InputError(
        fmt::format("{} is {} and {} is {}: a rank is at least 0 and below the number of ranks",
                    rank_name, identity.rank, size_name, identity.size));
  }
  if (identity.local_rank < 0) {
    throw InputError(fmt::format("the local rank of rank {} is {}: a local rank is at least 0",
                                 identity.rank, identity.local_rank));
  }
  return identity;
}

std::optional<RankIdentity> from_flags(const RankFlags& flags) {
  if (!flags.rank && !flags.world_size && !flags.local_rank) return std::nullopt;
  if (!flags.rank || !flags.world_size) {
    throw InputError(
        fmt::format("{} is given without {}: a rank that is started by hand needs both --rank and "
                    "--world-size, and --ranks N starts local ranks",
                    flags.rank         ? "--rank"
                    : flags.world_size ? "--world-size"
                                       : "--local-rank",
                    flags.rank ? "--world-size" : "--rank"));
  }
  return checked(
      {*flags.rank, *flags.world_size, flags.local_rank.value_or(*flags.rank), RankSource::kFlags},
      "--rank", "--world-size");
}

std::optional<RankIdentity> from_launcher(const Launcher& launcher,
                                          const VariableLookup& environment) {
  const auto rank = environment(launcher.rank);
  const auto size = environment(launcher.size);
  if (!rank && !size) return std::nullopt;
  if (!rank || !size) {
    throw InputError(fmt::format("{} is set without {}: set both, or unset it",
                                 rank ? launcher.rank : launcher.size,
                                 rank ? launcher.size : launcher.rank));
  }
  RankIdentity identity{variable(launcher.rank, *rank), variable(launcher.size, *size), 0,
                        launcher.source};
  const auto local = environment(launcher.local_rank);
  identity.local_rank = local ? variable(launcher.local_rank, *local) : identity.rank;
  return checked(identity, launcher.rank, launcher.size);
}

/// Launchers can be nested, and the outer one's variables then describe the inner one's daemons.
/// But MPI launchers do not set RANK. Without torchrun, RANK was therefore inherited, and is the
/// same in all processes.
void reject_inherited_rank(const RankIdentity& identity, const Launcher& launcher,
                           const VariableLookup& environment) {
  if (environment("TORCHELASTIC_RUN_ID")) return;
  const auto rank = environment(launcher.rank);
  const auto size = environment(launcher.size);
  if (!rank || !size) return;
  if (parse_integer(*rank) == identity.rank && parse_integer(*size) == identity.size) return;
  throw InputError(fmt::format(
      "RANK={} and WORLD_SIZE={} contradict {}={} and {}={}, and torchrun did not set them: start "
      "the program as `env -u RANK -u WORLD_SIZE mergewise ...`, or give --rank and --world-size",
      identity.rank, identity.size, launcher.rank, *rank, launcher.size, *size));
}

// The step's own number of tasks counts, since the job's may be larger.
const char* slurm_size(const VariableLookup& environment) {
  return environment("SLURM_STEP_NUM_TASKS") ? "SLURM_STEP_NUM_TASKS" : "SLURM_NTASKS";
}

/// Whether this is a command that was typed into the shell of `srun --pty`. The variable alone does
/// not say so, since an srun in that shell hands it on to its tasks. But those have no terminal,
/// and only an interactive shell gives a command another process group than the task's.
bool typed_in_pty(const VariableLookup& environment) {
  if (!environment("SLURM_PTY_PORT") || environment("SLURM_PROCID") != "0") return false;
  const auto task = environment("SLURM_TASK_PID");
  if (!task) return true;
  const detail::Descriptor terminal(open("/dev/tty", O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  return terminal && parse_integer(*task) != getpgrp();
}

/// A single srun task is treated as if there were no launcher. This hides the variables of srun and
/// its PMI plugin, but not those of a launcher that runs inside the task.
VariableLookup without_lone_task(const VariableLookup& environment) {
  const auto tasks = environment(slurm_size(environment));
  if (!inside_srun(environment) || (tasks != "1" && !typed_in_pty(environment))) return environment;
  const bool its_pmi = environment("PMI_SIZE") == tasks && !environment("MPI_LOCALRANKID");
  // In a PyTorch container, a hook of enroot copies the task's numbers into torchrun's variables.
  const bool copied = environment("PYTORCH_VERSION") && environment("RANK") == "0" &&
                      environment("WORLD_SIZE") == tasks && !environment("TORCHELASTIC_RUN_ID") &&
                      !environment("MERGEWISE_LOCAL_LAUNCHER");
  return [its_pmi, copied, environment](const std::string& name) {
    const bool hides = name == "SLURM_STEP_ID" ||
                       (its_pmi && (name == "PMI_RANK" || name == "PMI_SIZE")) ||
                       (copied && (name == "RANK" || name == "WORLD_SIZE"));
    return hides ? std::nullopt : environment(name);
  };
}

/// These launchers start several processes but give them no complete identity. Each process would
/// measure local ranks on its own host, and the job would succeed without using the network.
void reject_other_launchers(const VariableLookup& environment) {
  constexpr std::string_view kLocal = "To measure local ranks on purpose, unset the variable";
  const std::string nodes = environment("PET_NNODES").value_or("1");
  if (nodes != "1" && nodes != "1:1" && !nodes.empty()) {
    throw InputError(fmt::format(
        "PET_NNODES={} says that this job has several nodes, as in a Kubeflow TrainJob, but this "
        "process has no rank: start it as `torchrun --no-python mergewise ...` "
        "(docs/clusters.md). {}",
        excerpt(nodes), kLocal));
  }
  // Slurm's MPI plugins set some of the variables below, also for a lone task. For Cray's, the id
  // is JOB.STEP, and PALS itself makes a UUID.
  if (environment("PALS_APID").value_or("").contains('.') ||
      (environment("PMIX_NAMESPACE").value_or("").starts_with("slurm.") &&
       !environment("PALS_RANKID"))) {
    return;
  }
  struct Other {
    const char* rank;
    const char* size;  // "" where the launcher does not tell it
  };
  constexpr std::array<Other, 6> kOthers{{{"PALS_RANKID", ""},
                                          {"ALPS_APP_PE", ""},
                                          {"PMIX_RANK", ""},
                                          {"PMI_ID", ""},
                                          {"MV2_COMM_WORLD_RANK", "MV2_COMM_WORLD_SIZE"},
                                          {"HOROVOD_RANK", "HOROVOD_SIZE"}}};
  for (const Other& other : kOthers) {
    const auto rank = environment(other.rank);
    if (!rank || environment(other.size) == "1") continue;
    throw InputError(fmt::format(
        "{0}={1} says that a launcher started this process, but not in a way that gives it its "
        "peers: start it as `sh -c 'exec mergewise ... --rank ${0} --world-size N --rendezvous "
        "file:DIR'` (docs/clusters.md). {2}",
        other.rank, excerpt(*rank), kLocal));
  }
}

}  // namespace

const char* name_of(RankSource source) {
  switch (source) {
    case RankSource::kFlags:
      return "flags";
    case RankSource::kTorchVariables:
      return kTorch.rank;
    case RankSource::kOpenMpi:
      return kOpenMpi.rank;
    case RankSource::kPmi:
      return "PMI_RANK";
    case RankSource::kSlurm:
      return "SLURM_PROCID";
    case RankSource::kAlone:
      break;
  }
  return "alone";
}

// Batch scripts and salloc's shells carry SLURM_PROCID=0 too, or run in a step of their own whose
// number is one of Slurm's reserved ones, which Slurm 26.05 prints as negative. Neither means that
// srun started this rank.
bool inside_srun(const VariableLookup& environment) {
  const auto step = environment("SLURM_STEP_ID");
  if (!step || !environment("SLURM_PROCID")) return false;
  constexpr std::int64_t kFirstReservedStep = 0xfffffff0;
  const auto number = parse_integer(*step);
  return number && *number >= 0 && *number < kFirstReservedStep;
}

// That option shows a task only the GPUs near its CPUs, so two local ranks can pick the same one
// although the node has enough. A task's variables need not show that it was given.
std::string slurm_binding_advice() {
  if (std::getenv("SLURM_JOB_ID") == nullptr) return "";
  return "; if the node has enough GPUs, leave out Slurm's --gpu-bind=closest, which gives several "
         "tasks the same ones";
}

RankIdentity find_identity(const RankFlags& flags, const VariableLookup& variables) {
  if (auto identity = from_flags(flags)) return *identity;
  const VariableLookup environment = without_lone_task(variables);
  // If Open MPI's variables are set, PMI's belong to the srun that started its daemons.
  const bool open_mpi = environment(kOpenMpi.rank) || environment(kOpenMpi.size);
  const Launcher mpi = open_mpi ? kOpenMpi : pmi_launcher(environment);
  if (auto identity = from_launcher(kTorch, environment)) {
    reject_inherited_rank(*identity, mpi, environment);
    return *identity;
  }
  if (auto identity = from_launcher(mpi, environment)) return *identity;
  if (inside_srun(environment)) {
    const Launcher slurm{RankSource::kSlurm, "SLURM_PROCID", slurm_size(environment),
                         "SLURM_LOCALID"};
    if (auto identity = from_launcher(slurm, environment)) return *identity;
  }
  reject_other_launchers(environment);
  return {0, 1, 0, RankSource::kAlone};
}

Rendezvous parse_rendezvous(const std::string& text) {
  const auto invalid = [&](const std::string& why) {
    return InputError(
        fmt::format("rendezvous '{}': {}. Valid: file:DIR (a directory that all ranks see) or "
                    "tcp:HOST:PORT (rank 0 listens there)",
                    text, why));
  };
  if (text.starts_with("file:")) {
    Rendezvous rendezvous;
    rendezvous.directory = text.substr(5);
    if (rendezvous.directory.empty()) throw invalid("the directory is missing");
    return rendezvous;
  }
  if (!text.starts_with("tcp:")) throw invalid("neither file: nor tcp:");
  const std::string rest = text.substr(4);
  const auto colon = rest.rfind(':');
  if (colon == std::string::npos) throw invalid("the port is missing");
  Rendezvous rendezvous;
  rendezvous.kind = Rendezvous::Kind::kTcp;
  rendezvous.host = rest.substr(0, colon);
  if (rendezvous.host.size() > 2 && rendezvous.host.front() == '[' &&
      rendezvous.host.back() == ']') {
    rendezvous.host = rendezvous.host.substr(1, rendezvous.host.size() - 2);
  } else if (rendezvous.host.contains(':')) {
    throw invalid("an IPv6 address goes in brackets, as in tcp:[::1]:29500");
  }
  if (rendezvous.host.empty()) throw invalid("the host is missing");
  const auto port = parse_integer(std::string_view(rest).substr(colon + 1));
  if (!port || *port < 1 || *port > 65535) throw invalid("the port must be from 1 to 65535");
  rendezvous.port = static_cast<int>(*port);
  return rendezvous;
}

}  // namespace mergewise
