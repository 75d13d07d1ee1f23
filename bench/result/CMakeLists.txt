# SPDX-License-Identifier: Apache-2.0
set(git_revision_source ${CMAKE_CURRENT_BINARY_DIR}/git_revision.cpp)
# A target without dependencies is always out of date: the revision is that of this build, not of the last configure.
add_custom_target(mergewise_git_revision
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DOUTPUT=${git_revision_source}
          -P ${CMAKE_CURRENT_SOURCE_DIR}/git_revision.cmake
  BYPRODUCTS ${git_revision_source}
  COMMENT "Looking up the git revision"
  VERBATIM)

mergewise_library(result
  SOURCES case_labels.cpp case_record.cpp flags.cpp result_json.cpp result_keys.cpp upgrade.cpp
          cgroup.cpp environment.cpp facts.cpp output_checks.cpp cpu_info.cpp report_page.cpp result.cpp result_directory.cpp
          result_reader.cpp comparisons.cpp trust.cpp host_records.cpp resume.cpp run_differences.cpp text_file.cpp trace.cpp utc_now.cpp write_file.cpp
          gpu_flags.cpp
          gpu_records.cpp job_link.cpp missed_costs.cpp one_speed.cpp verdict.cpp ${git_revision_source}
  DEPENDS mergewise::plan mergewise::stats nlohmann_json::nlohmann_json
  PRIVATE fmt::fmt PkgConfig::HWLOC)
add_dependencies(mergewise_result mergewise_git_revision)
target_compile_definitions(mergewise_result PRIVATE
  MERGEWISE_COMPILER="${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}"
  MERGEWISE_BUILD_TYPE="$<CONFIG>"
  MERGEWISE_SANITIZERS="${MERGEWISE_SANITIZE}")
# It changes with every commit, and the rest of the directory does not.
set_source_files_properties(${git_revision_source} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
