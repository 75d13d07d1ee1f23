# SPDX-License-Identifier: Apache-2.0
mergewise_library(screen
  SOURCES case_tables.cpp cluster_screen.cpp measured_screen.cpp overview_tables.cpp row_marks.cpp screen.cpp
          scaling_screen.cpp screen_table.cpp verdict_entries.cpp warnings.cpp
  DEPENDS mergewise::verdict
  PRIVATE fmt::fmt)
