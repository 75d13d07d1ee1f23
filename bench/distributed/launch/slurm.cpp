// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/launch/slurm.hpp"

#include "bench/core/child_process.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/net/host_name.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <sstream>

namespace mergewise {
namespace {

constexpr Stamp kScontrolLimit = 10'000'000'000;

// Returns the numbers of "07-09,12", with their leading zeros.
std::vector<std::string> numbers_in(const std::string& ranges) {
  std::vector<std::string> numbers;
  std::istringstream list(ranges);
  for (std::string range; std::getline(list, range, ',');) {
    const std::string first = range.substr(0, range.find('-'));
    const int last = std::atoi(range.substr(range.find('-') + 1).c_str());
    for (long number = std::atoi(first.c_str()); number <= last; ++number)
      numbers.push_back(fmt::format("{:0{}}", number, first.size()));
  }
  return numbers;
}

// A name may have several brackets, as "r[2,4]n[01-16]" has.
void append_expanded(std::vector<std::string>& names, const std::string& pattern) {
  const std::size_t open = pattern.find('[');
  if (open == std::string::npos) return names.push_back(pattern);
  const std::size_t close = std::min(pattern.find(']', open), pattern.size());
  const std::string rest = pattern.substr(std::min(close + 1, pattern.size()));
  for (const std::string& number : numbers_in(pattern.substr(open + 1, close - open - 1)))
    append_expanded(names, pattern.substr(0, open).append(number).append(rest));
}

}  // namespace

std::vector<std::string> node_names(const std::string& node_list) {
  std::vector<std::string> names;
  for (std::size_t begin = 0, end = 0; begin < node_list.size(); begin = ++end) {
    for (bool in_brackets = false; end < node_list.size(); ++end) {
      if (node_list[end] == ',' && !in_brackets) break;
      in_brackets = node_list[end] == '[' || (in_brackets && node_list[end] != ']');
    }
    append_expanded(names, node_list.substr(begin, end - begin));
  }
  return names;
}

std::vector<std::string> node_addresses(const std::string& node_list) {
  std::istringstream shown(
      run_program_as_child({"scontrol", "show", "node", node_list}, {now() + kScontrolLimit})
          .output);
  std::map<std::string, std::string> address_of;
  std::string node;
  for (std::string word; shown >> word;) {
    const std::string value = word.substr(word.find('=') + 1);
    if (word.starts_with("NodeName=")) node = value;
    if (word.starts_with("NodeAddr=")) address_of.emplace(node, value);
  }
  std::vector<std::string> addresses = node_names(node_list);
  for (std::string& name : addresses) {
    if (const auto found = address_of.find(name); found != address_of.end()) name = found->second;
  }
  return addresses;
}

std::string node_address(const std::string& node) { return node_addresses(node).at(0); }

bool is_batch_script_of_several_nodes(const VariableLookup& environment) {
  // A script may set ENVIRONMENT for its own purposes. The shell of salloc has no task's number,
  // unless it is an interactive step.
  const bool is_batch_script = environment("ENVIRONMENT") == "BATCH" ||
                               (environment("SLURM_PROCID") && !environment("SLURM_STEP_ID"));
  return is_batch_script && !inside_srun(environment) &&
         environment("SLURM_JOB_NUM_NODES").value_or("1") != "1";
}

std::optional<std::string> note_without_srun(const std::vector<std::string>& words,
                                             const VariableLookup& environment) {
  const std::string nodes = environment("SLURM_JOB_NUM_NODES").value_or("1");
  const std::string tasks = environment("SLURM_NTASKS").value_or("1");
  if (nodes == "1" && tasks == "1") return std::nullopt;
  // A step such as the shell of `srun --pty` holds the job's resources, for which another one
  // waits.
  const bool in_step = inside_srun(environment);
  std::string line = in_step ? "srun --overlap" : "srun";
  // A step cannot get more CPUs than its job has, and some versions of srun do not inherit them.
  if (const auto cpus = environment("SLURM_CPUS_PER_TASK"))
    line += " --cpus-per-task=" + shell_word(*cpus);
  for (std::size_t i = 0; i < words.size(); ++i) {
    // These options start local ranks, and are rejected under a launcher.
    const std::string option = words[i].substr(0, words[i].find('='));
    if (option != "--ranks" && option != "--launches") {
      line += " " + shell_word(words[i]);
    } else if (option == words[i]) {
      ++i;
    }
  }
  return fmt::format(
      "this Slurm job has {}, but without {} only local ranks on {} are measured; to use the "
      "job's, write: {}",
      nodes == "1" ? tasks + " tasks" : nodes + " nodes",
      in_step ? "an srun for all of them" : "srun", host_name(), line);
}

}  // namespace mergewise
