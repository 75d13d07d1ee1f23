// SPDX-License-Identifier: Apache-2.0
// Defines the options with which `simulate` and `plan` need no file. They describe a model and its
// hardware.
#pragma once

#include "bench/cli/options/job_flags.hpp"

#include <string>

namespace CLI {
class App;
}

namespace mergewise {

/// Adds the flags for the model, the hardware, the memory and the measured times, by topic.
void add_job_options(CLI::App& command, JobFlags& flags);

/// Prints a note on a list that looks like one number, such as 8,192.
void note_split_numbers(const JobFlags& flags);

/// Throws InputError unless the user gave either the file, whose argument is `name`, or the flags.
void check_file_or_flags(const std::string& name, const std::string& file, const JobFlags& flags);

}  // namespace mergewise
