# SPDX-License-Identifier: Apache-2.0
# The work of the program mergewise_steps, whose command line is in bench/cli.
mergewise_library(steps
  SOURCES library_flags.cpp machine_context.cpp reporters.cpp step_cases.cpp step_notes.cpp step_replay.cpp
          steps_session.cpp
  DEPENDS mergewise::session
  PRIVATE fmt::fmt benchmark::benchmark)
mergewise_untimed(mergewise_steps)
