# SPDX-License-Identifier: Apache-2.0
mergewise_library(loaders
  SOURCES compressor_choice.cpp data_directory.cpp ddp_order.cpp default_batch.cpp device_rules.cpp exporter.cpp job_network.cpp
          exporter_cache.cpp load_workloads.cpp model_flags.cpp plan_file.cpp planning.cpp profile_cases.cpp resized_workload.cpp resolve_model.cpp
          shipped_configs.cpp simulated_compressor.cpp source_directory.cpp strategy_command.cpp stream_choice.cpp
          unit_notes.cpp vocabulary.cpp workload_profile.cpp
  DEPENDS mergewise::strategies mergewise::workloads
  PRIVATE fmt::fmt)
# This file is compiled separately, so that the installed binary can replace it with one that has no source directory.
set_source_files_properties(source_directory.cpp PROPERTIES
  SKIP_UNITY_BUILD_INCLUSION ON COMPILE_DEFINITIONS MERGEWISE_SOURCE_DIRECTORY="${PROJECT_SOURCE_DIR}")
