# SPDX-License-Identifier: Apache-2.0
# Takes MERGEWISE_EDITED_SOURCES out of their unity builds, so that the next edit compiles one file. Each source stays in
# its targets, and keeps their flags and precompiled headers. Include this file after all targets are declared.

# The properties of a source apply to one directory, and the targets of any directory may compile it.
function(mergewise_compile_alone directory)
  set_source_files_properties(${ARGN} DIRECTORY ${directory} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  get_property(subdirectories DIRECTORY ${directory} PROPERTY SUBDIRECTORIES)
  foreach(subdirectory ${subdirectories})
    mergewise_compile_alone(${subdirectory} ${ARGN})
  endforeach()
endfunction()

if(MERGEWISE_QUICK_BUILD AND MERGEWISE_EDITED_SOURCES)
  list(TRANSFORM MERGEWISE_EDITED_SOURCES PREPEND ${PROJECT_SOURCE_DIR}/ OUTPUT_VARIABLE edited_sources)
  mergewise_compile_alone(${PROJECT_SOURCE_DIR} ${edited_sources})
endif()
