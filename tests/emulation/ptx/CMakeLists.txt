# SPDX-License-Identifier: Apache-2.0
mergewise_library(ptx
  SOURCES control_instructions.cpp float_instructions.cpp instruction_set.cpp integer_instructions.cpp launch.cpp
          memory.cpp memory_instructions.cpp module.cpp move_instructions.cpp races.cpp scheduler.cpp syntax.cpp
  PRIVATE fmt::fmt)
# -O3 would compile for longer than it saves.
target_compile_options(mergewise_ptx PRIVATE $<$<CONFIG:Release>:-O2>)
# It runs where it was built, and a warp fits vector instructions well.
file(STRINGS /proc/cpuinfo processor REGEX "^flags" LIMIT_COUNT 1)
if(processor MATCHES " avx2" AND NOT CMAKE_CROSSCOMPILING)
  target_compile_options(mergewise_ptx PRIVATE -mavx2)
endif()

pkg_check_modules(ZSTD QUIET IMPORTED_TARGET libzstd)
if(ZSTD_FOUND)
  mergewise_library(ptx_runtime
    SOURCES fat_binary.cpp kernel_times.cpp runtime.cpp
    DEPENDS mergewise::ptx mergewise::fake_cuda
    PRIVATE fmt::fmt PkgConfig::ZSTD)
  mergewise_untimed(mergewise_ptx_runtime)
endif()

if(TARGET mergewise::fake_nccl)
  mergewise_library(ptx_machine SOURCES machine.cpp DEPENDS mergewise::fake_nccl)
  mergewise_untimed(mergewise_ptx_machine)
endif()

# The binary on emulated GPUs, without the test programs. Scripts may ask for it even where it cannot be built.
add_custom_target(emulated_program)

set(virtual_targets ${CMAKE_CUDA_ARCHITECTURES})
list(FILTER virtual_targets EXCLUDE REGEX "-real$|^native$")
if(NOT mergewise_cuda OR NOT virtual_targets OR NOT ZSTD_FOUND)
  message(STATUS "The emulated GPU: left out (it needs nvcc, a virtual GPU target and libzstd)")
  return()
endif()

# A program that links this target runs Mergewise's own CUDA objects on the interpreter.
add_library(mergewise_emulated INTERFACE)
target_link_libraries(mergewise_emulated INTERFACE mergewise::kernels mergewise::ptx_runtime mergewise::fake_cublas fmt::fmt)
foreach(part device_cuda kernels_cuda kernels_compute_cuda)
  target_sources(mergewise_emulated INTERFACE $<TARGET_OBJECTS:mergewise_${part}>)
endforeach()

add_executable(ptx_count count.cpp)
target_link_libraries(ptx_count PRIVATE mergewise_emulated mergewise::cost)
mergewise_untimed(ptx_count)

# The binary and its checks on emulated GPUs, laid out as in a bundle.
if(TARGET mergewise_gpu)
  set(directory ${PROJECT_BINARY_DIR}/emulated)
  add_library(mergewise_gpu_emulated MODULE $<TARGET_OBJECTS:mergewise_gpu>)
  foreach(part device_cuda collective_nccl collective_cuda_link kernels_cuda kernels_compute_cuda
               ptx ptx_machine ptx_runtime simt fake_cuda fake_cublas fake_cudnn fake_nccl fake_nvml)
    set_target_properties(mergewise_${part} PROPERTIES POSITION_INDEPENDENT_CODE ON)
    target_sources(mergewise_gpu_emulated PRIVATE $<TARGET_OBJECTS:mergewise_${part}>)
  endforeach()
  target_compile_options(mergewise_ptx PRIVATE -fno-semantic-interposition)
  target_link_libraries(mergewise_gpu_emulated PRIVATE fmt::fmt PkgConfig::ZSTD)
  set_target_properties(mergewise_gpu_emulated PROPERTIES
    PREFIX "" OUTPUT_NAME mergewise_gpu LINKER_LANGUAGE CXX LIBRARY_OUTPUT_DIRECTORY ${directory}/lib)
  # A symbolic link would not work, because the binary looks for its modules next to its own file.
  add_custom_command(OUTPUT ${directory}/bin/mergewise DEPENDS mergewise mergewise_program
                     COMMAND ${CMAKE_COMMAND} -E copy $<TARGET_FILE:mergewise_program> ${directory}/bin/mergewise)
  add_custom_target(emulated_files ALL DEPENDS ${directory}/bin/mergewise mergewise_gpu_emulated)
  add_dependencies(emulated_program emulated_files ptx_count)
  if(TARGET mergewise_steps_program)
    add_custom_command(OUTPUT ${directory}/bin/mergewise_steps DEPENDS mergewise_steps_program
                       COMMAND ${CMAKE_COMMAND} -E copy $<TARGET_FILE:mergewise_steps_program> ${directory}/bin/mergewise_steps)
    target_sources(emulated_files PRIVATE ${directory}/bin/mergewise_steps)
  endif()
  add_dependencies(emulated emulated_program)
  file(MAKE_DIRECTORY ${directory}/share/mergewise)
  file(CREATE_LINK ${PROJECT_SOURCE_DIR}/configs ${directory}/share/mergewise/configs SYMBOLIC)
  file(CREATE_LINK ${PROJECT_SOURCE_DIR}/ci/gpu_check.sh ${directory}/gpu_check.sh SYMBOLIC)
  if(TARGET micro_gpu)
    mergewise_emulate(micro_gpu benchmark::benchmark)
  endif()
endif()
