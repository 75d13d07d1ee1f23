# SPDX-License-Identifier: Apache-2.0
mergewise_library(verdict
  SOURCES answer.cpp contest.cpp contest_text.cpp job_settings.cpp
          baseline.cpp case_rows.cpp change_range.cpp stalled_steps.cpp decide.cpp headline_text.cpp job_rankings.cpp job_tables.cpp
          pooled_launches.cpp rows.cpp run_text.cpp scores.cpp shortlist.cpp step_evidence.cpp step_matrix.cpp stored_launch.cpp
          cluster_choice.cpp cluster_groups.cpp cluster_rankings.cpp cluster_text.cpp summary_tables.cpp sweep_table.cpp
          extension_text.cpp paired_launches.cpp rivals.cpp speed_text.cpp scaling.cpp scaling_tables.cpp versus.cpp
  DEPENDS mergewise::result
  PRIVATE fmt::fmt mergewise::loaders)
