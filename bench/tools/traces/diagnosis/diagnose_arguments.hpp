// SPDX-License-Identifier: Apache-2.0
// Holds the options of `mergewise diagnose`, and passes them on to the reader of Nsight Systems.
#pragma once

#include "bench/loaders/data_directory.hpp"
#include "bench/settings/framework.hpp"

#include <string>
#include <vector>

namespace mergewise {

struct DiagnoseArguments {
  std::vector<std::string> files;
  std::string out = "out/diagnose";
  std::string profile_out;
  std::string cluster;
  std::string step;
  int world_size = 0;  ///< 0: not given
  std::string format = "table";
  std::optional<Framework> framework;
  bool report = true;
  bool only_advice = false;
};

/// Returns the arguments of mergewise-report that mergewise_report/nsight/command.py parses.
[[nodiscard]] inline std::vector<std::string> nsight_command(const DiagnoseArguments& given) {
  const std::string framework = given.framework ? rules_of(*given.framework).id : "";
  std::vector<std::string> words{"diagnose-nsight",
                                 "--program=" + program_file().string(),
                                 "--out=" + given.out,
                                 "--format=" + given.format,
                                 "--step=" + given.step,
                                 "--framework=" + framework,
                                 "--cluster=" + given.cluster,
                                 "--profile-out=" + given.profile_out,
                                 "--world-size=" + std::to_string(given.world_size),
                                 given.report ? "--report=1" : "--report=0",
                                 "--"};
  words.append_range(given.files);
  return words;
}

}  // namespace mergewise
