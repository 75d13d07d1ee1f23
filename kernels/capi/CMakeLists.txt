# SPDX-License-Identifier: Apache-2.0
# The libraries that Python loads. The target mergewise_capi builds all that this machine can.
add_custom_target(mergewise_capi)
if(MERGEWISE_SANITIZE)  # Python cannot load an instrumented library.
  return()
endif()

set(core ${PROJECT_SOURCE_DIR}/bench/core)
set(kernels ${PROJECT_SOURCE_DIR}/kernels)

# The static libraries are not position-independent and need fmt's library, so the few sources are compiled again.
add_library(mergewise_capi_common OBJECT
  codec.cpp mergewise.cpp
  ${core}/compressor_spec.cpp ${core}/compressor_table.cpp ${core}/dtype.cpp ${core}/error.cpp ${core}/options.cpp
  ${core}/quantity.cpp ${core}/size_list.cpp ${core}/text.cpp ${core}/units.cpp
  ${kernels}/blocks/block_calls.cpp ${kernels}/blocks/block_layout.cpp
  ${kernels}/compress/compressor.cpp ${kernels}/primitives/bucket_layout.cpp)
target_link_libraries(mergewise_capi_common PRIVATE mergewise_options fmt::fmt-header-only)
set_target_properties(mergewise_capi_common PROPERTIES POSITION_INDEPENDENT_CODE ON)

# mergewise_capi_library(NAME SOURCE...): lib/libNAME.so, which exports the functions of mergewise.h and nothing else.
function(mergewise_capi_library name)
  add_library(${name} MODULE ${ARGN} $<TARGET_OBJECTS:mergewise_capi_common>)
  target_link_libraries(${name} PRIVATE mergewise_options fmt::fmt-header-only Threads::Threads)
  set(exports ${PROJECT_SOURCE_DIR}/kernels/capi/exports.map)
  target_link_options(${name} PRIVATE LINKER:--version-script=${exports},--no-undefined)
  # The Python process may have loaded an older libstdc++ already, such as that of its conda environment.
  target_link_libraries(${name} PRIVATE -l:libstdc++.a m)
  target_link_options(${name} PRIVATE -nostdlib++)
  set_target_properties(${name} PROPERTIES
    LINKER_LANGUAGE CXX LINK_DEPENDS ${exports} LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
  add_dependencies(mergewise_capi ${name})
  install(TARGETS ${name} LIBRARY DESTINATION lib)
endfunction()

get_property(loops GLOBAL PROPERTY mergewise_kernel_loops)
mergewise_capi_library(mergewise_compress
  host_device_backend.cpp ${kernels}/blocks/host_blocks.cpp
  ${kernels}/compress/host_compressor.cpp ${kernels}/primitives/host/host_tools.cpp
  ${kernels}/primitives/host/isa.cpp ${kernels}/primitives/host/thread_pool.cpp ${kernels}/primitives/host/top_k.cpp ${loops})
# In an included source, g++ objects to a class with a member of an unnamed namespace.
set_source_files_properties(${kernels}/primitives/host/top_k.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

if(mergewise_cuda)
  add_subdirectory(cuda)
endif()
