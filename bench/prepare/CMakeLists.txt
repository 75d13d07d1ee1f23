# SPDX-License-Identifier: Apache-2.0
mergewise_library(prepare
  SOURCES compressor_choice.cpp data_folder.cpp device_rules.cpp load_workloads.cpp planning.cpp profile_cases.cpp vocabulary.cpp
          workload_profile.cpp
  DEPENDS mergewise::strategies mergewise::workloads
  PRIVATE fmt::fmt)
target_compile_definitions(mergewise_prepare PRIVATE
  MERGEWISE_SOURCE_CONFIGS="${PROJECT_SOURCE_DIR}/configs")
