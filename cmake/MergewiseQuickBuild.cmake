# SPDX-License-Identifier: Apache-2.0
# Shortens the build of the libraries that no benchmark times. The planners, kernels, collectives, calibration and replay
# are compiled as in any other build.

# mergewise_merge_libraries(NAME OPTIMIZATION LIBRARY...): compiles these libraries as one unit, mergewise_merged_NAME.
# More than half of a small library's compile time goes into templates that the others instantiate too. The libraries
# remain as targets, with the sources that must be compiled alone.
function(mergewise_merge_libraries name optimization)
  set(merged mergewise_merged_${name})
  add_library(${merged} STATIC)
  target_compile_options(${merged} PRIVATE $<$<CONFIG:Release>:${optimization}>)
  list(TRANSFORM ARGN PREPEND mergewise_ OUTPUT_VARIABLE libraries)
  foreach(library ${libraries})
    foreach(property SOURCE_DIR SOURCES LINK_LIBRARIES COMPILE_DEFINITIONS)
      get_property(${property} TARGET ${library} PROPERTY ${property})
    endforeach()
    set_property(TARGET ${library} PROPERTY SOURCES ${PROJECT_BINARY_DIR}/empty.cpp)
    foreach(source ${SOURCES})
      cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${SOURCE_DIR})
      get_property(alone SOURCE ${source} TARGET_DIRECTORY ${library} PROPERTY SKIP_UNITY_BUILD_INCLUSION)
      if(alone)
        target_sources(${library} PRIVATE ${source})
      else()
        target_sources(${merged} PRIVATE ${source})
      endif()
    endforeach()
    target_compile_definitions(${merged} PRIVATE ${COMPILE_DEFINITIONS})
    target_link_libraries(${merged} PRIVATE ${library} ${LINK_LIBRARIES})
    target_link_libraries(${library} INTERFACE ${merged})
  endforeach()
endfunction()

file(CONFIGURE OUTPUT empty.cpp CONTENT "")
# These read and write large files, which takes much of the time of `simulate` and `diagnose`.
mergewise_merge_libraries(files -O2 workloads loaders result torch_trace_reader torch_trace_steps)
mergewise_merge_libraries(analysis -Og advice sharding papers framework_export recommend diagnose torch_trace_run
                          torch_trace_fsdp torch_trace_diagnosis)
mergewise_merge_libraries(sessions -Og launch backend cluster_check session selftest)
mergewise_merge_libraries(commands -Og describe cli)
# The linker keeps the first copy of a template that several libraries use, and that copy must be optimized.
foreach(library kernels strategies plan cost stats collective replay torch_trace_reader device control config
                simulation calibration net merged_files)
  foreach(program mergewise_program mergewise_installed)
    target_sources(${program} PRIVATE $<TARGET_OBJECTS:mergewise_${library}>)
  endforeach()
endforeach()
if(TARGET mergewise_capi_common)
  mergewise_untimed(mergewise_capi_common)
endif()
