# SPDX-License-Identifier: Apache-2.0
mergewise_library(steps
  SOURCES rank_activity.cpp rank_collectives.cpp rank_steps.cpp rank_timeline.cpp rank_trace.cpp
  DEPENDS mergewise::traces)
