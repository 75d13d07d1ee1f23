# SPDX-License-Identifier: Apache-2.0
# Building with the compiler of a conda environment (environment.yml), and the portable wheel that results from it.

# Such a compiler has its own glibc headers, which the system's libraries and CUDA toolkit do not fit. So only the
# environment is searched, and that of CUDA next to it (ci/environment-cuda.yml).
cmake_path(GET CMAKE_CXX_COMPILER PARENT_PATH compiler_directory)
cmake_path(GET compiler_directory PARENT_PATH mergewise_conda)
if(IS_DIRECTORY "${mergewise_conda}/conda-meta")
  message(STATUS "Libraries: only those of the conda environment ${mergewise_conda}")
  file(GLOB sysroot "${mergewise_conda}/*-conda-linux-gnu/sysroot")
  set(mergewise_conda_cuda "${mergewise_conda}-cuda")
  file(GLOB cuda_target "${mergewise_conda_cuda}/targets/*-linux")
  set(CMAKE_FIND_ROOT_PATH "${mergewise_conda}" ${sysroot} "${mergewise_conda_cuda}")
  list(PREPEND CMAKE_PREFIX_PATH "${mergewise_conda}" ${cuda_target} "${mergewise_conda_cuda}")
  foreach(kind INCLUDE LIBRARY PACKAGE)
    set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
  endforeach()
  set(ENV{PKG_CONFIG_LIBDIR} "${mergewise_conda}/lib/pkgconfig:${mergewise_conda}/share/pkgconfig")
  unset(ENV{PKG_CONFIG_PATH})
  if(EXISTS "${mergewise_conda_cuda}/bin/nvcc")
    set(MERGEWISE_NVCC "${mergewise_conda_cuda}/bin/nvcc")
    file(GLOB CMAKE_CUDA_HOST_COMPILER "${mergewise_conda_cuda}/bin/*-conda-linux-gnu-g++")
  elseif(MERGEWISE_CUDA STREQUAL "ON")
    message(FATAL_ERROR "MERGEWISE_CUDA is ON, but ${mergewise_conda_cuda} has no nvcc: create it from ci/environment-cuda.yml")
  else()
    set(MERGEWISE_CUDA OFF)
  endif()
else()
  set(mergewise_conda "")
endif()

# Sets mergewise_portable, before our targets are declared. The compiler's libstdc++ is far newer than that of the
# machines with glibc 2.28, so a portable wheel has all its C++ libraries inside the binary.
macro(mergewise_prepare_portable)
  set(yaml_type "")
  if(TARGET yaml-cpp::yaml-cpp)
    get_target_property(yaml_type yaml-cpp::yaml-cpp TYPE)
  endif()
  set(mergewise_portable OFF)
  if(SKBUILD AND mergewise_conda AND yaml_type STREQUAL "STATIC_LIBRARY" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    set(mergewise_portable ON)
    add_compile_definitions(FMT_HEADER_ONLY)
    add_link_options(-nostdlib++ LINKER:--as-needed)
    string(APPEND CMAKE_CXX_STANDARD_LIBRARIES " -lm")  # g++ leaves it out together with libstdc++.
  endif()
endmacro()

# Links the targets of a portable wheel, after they are declared.
function(mergewise_link_portable)
  # The GPU modules use the binary's libstdc++, so it is there in full. NCCL loads the system's: a symbol version of our
  # own keeps the two from calling into each other.
  file(CONFIGURE OUTPUT portable.map CONTENT "MERGEWISE { global: *; };\n")
  foreach(program mergewise_program mergewise_installed)
    target_link_libraries(${program} PRIVATE -Wl,--whole-archive,-l:libstdc++.a,--no-whole-archive)
    target_link_options(${program} PRIVATE LINKER:--version-script=${PROJECT_BINARY_DIR}/portable.map)
  endforeach()

  # manylinux allows no link to NVIDIA's libraries, so the binary loads them (bench/runtime/backend/gpu_module.cpp).
  if(TARGET mergewise_gpu)
    get_property(parts GLOBAL PROPERTY mergewise_cuda_libraries)
    list(TRANSFORM parts REPLACE "::" "_")
    foreach(part ${parts} mergewise_device_activity)
      if(TARGET ${part})
        set_target_properties(${part} PROPERTIES MERGEWISE_VENDOR "")
      endif()
    endforeach()
  endif()
endfunction()
