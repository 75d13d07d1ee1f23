# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_verdict
  SOURCES answer_test.cpp cluster_choice_test.cpp fair_verdict_test.cpp headline_test.cpp job_tables_test.cpp scores_test.cpp
          drifting_jobs_test.cpp launch_coverage_test.cpp one_speed_test.cpp paired_launches_test.cpp screen_test.cpp
          sweep_table_test.cpp
  DEPENDS mergewise::screen
  LABELS unit)
