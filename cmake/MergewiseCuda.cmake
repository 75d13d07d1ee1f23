# SPDX-License-Identifier: Apache-2.0
# CUDA where nvcc is found: sets mergewise_cuda, enables the language. Nothing is linked to the driver (libcuda), so that
# programs start without one.
set(MERGEWISE_CUDA AUTO CACHE STRING "Compile the CUDA kernels: AUTO (where nvcc is found), ON, OFF")
set_property(CACHE MERGEWISE_CUDA PROPERTY STRINGS AUTO ON OFF)
set(MERGEWISE_CUDA_ARCHITECTURES "" CACHE STRING "As CMAKE_CUDA_ARCHITECTURES; empty for all that nvcc knows from sm_70 on")
# A build without tests is one for installing, whose GPUs are often in other machines.
option(MERGEWISE_ONE_GPU_TARGET "Compile for this machine's GPU alone, or for 80-virtual where it has none" ${MERGEWISE_TESTS})
include(MergewiseNvcc)

# Reports that something installed cannot be used for GPUs. pip hides the warning, so the binary repeats the reason when
# it is asked for a GPU.
set(mergewise_no_gpu_reason "")
macro(mergewise_without_gpus fix)
  if(MERGEWISE_CUDA STREQUAL "ON")
    message(FATAL_ERROR "  MERGEWISE_CUDA is ON, but ${mergewise_no_gpu_reason}: ${fix}")
  endif()
  message(WARNING "  Building without the module for GPUs, because ${mergewise_no_gpu_reason}: ${fix}")
endmacro()

set(mergewise_cuda OFF)
if(NOT MERGEWISE_CUDA STREQUAL "OFF")
  mergewise_find_nvcc(nvcc_fault)
  if(MERGEWISE_NVCC)
    set(mergewise_cuda ON)
  elseif(nvcc_fault)
    set(mergewise_no_gpu_reason "${nvcc_fault}")
    mergewise_without_gpus("name another nvcc in CUDACXX, or a g++ that it supports in CUDAHOSTCXX (docs/install.md)")
  elseif(MERGEWISE_CUDA STREQUAL "ON")
    message(FATAL_ERROR "MERGEWISE_CUDA is ON, but there is no nvcc: put it on PATH or set CUDACXX")
  endif()
endif()

if(mergewise_cuda)
  set(CMAKE_CUDA_COMPILER ${MERGEWISE_NVCC})
  set(CMAKE_CUDA_ARCHITECTURES ${MERGEWISE_CUDA_ARCHITECTURES})
  if(NOT CMAKE_CUDA_ARCHITECTURES)
    mergewise_gpu_targets(CMAKE_CUDA_ARCHITECTURES ${MERGEWISE_NVCC})
  endif()
  if(MERGEWISE_NVCC_HOST_COMPILER)
    set(CMAKE_CUDA_HOST_COMPILER ${MERGEWISE_NVCC_HOST_COMPILER})
  endif()
  enable_language(CUDA)
  # Only the toolkit's directories are kept, because those of nvcc's older g++ would replace our libstdc++ in a link.
  set(CMAKE_CUDA_IMPLICIT_LINK_DIRECTORIES ${CMAKE_CUDA_HOST_IMPLICIT_LINK_DIRECTORIES})
  if(CMAKE_CUDA_ARCHITECTURES STREQUAL "native" AND CMAKE_CUDA_ARCHITECTURES_NATIVE MATCHES "^[0-9]")
    string(REPLACE "-real" "" CMAKE_CUDA_ARCHITECTURES "${CMAKE_CUDA_ARCHITECTURES_NATIVE}")  # tests/emulation/ptx needs the PTX too.
  endif()
  # nvcc 12.9, the last for the V100, has no later standard. This also holds for the headers that a .cu file includes.
  set(CMAKE_CUDA_STANDARD 20)
  set(CMAKE_CUDA_STANDARD_REQUIRED ON)
  if(MERGEWISE_TESTS AND CMAKE_CUDA_COMPILER_VERSION VERSION_LESS 13)
    # The interpreter of tests/emulation/ptx reads only the compression of nvcc 13.
    string(APPEND CMAKE_CUDA_FLAGS " --no-compress")
  else()
    # A bundle holds the kernels three times, for every target. The driver unpacks what it loads.
    string(APPEND CMAKE_CUDA_FLAGS " -Xfatbin=-compress-all")
  endif()
  if(CMAKE_CUDA_COMPILER_VERSION VERSION_LESS 13)
    string(APPEND CMAKE_CUDA_FLAGS " -Wno-deprecated-gpu-targets")  # From 12.8 on, nvcc warns of sm_70.
  endif()
  # FindCUDAToolkit would prefer the runtime of another toolkit in /usr/local/lib or CMAKE_PREFIX_PATH to nvcc's own.
  foreach(name cudart cudart_static)
    find_library(CUDA_${name}_LIBRARY ${name} PATHS ${CMAKE_CUDA_HOST_IMPLICIT_LINK_DIRECTORIES} NO_DEFAULT_PATH)
  endforeach()
  set(CUDA_CUDART ${CUDA_cudart_LIBRARY})
  find_package(CUDAToolkit)  # the libraries that come with it, as CUDA::cublas
  if(NOT TARGET CUDA::cublas OR NOT TARGET CUDA::cudart_static)
    set(mergewise_cuda OFF)
    set(mergewise_no_gpu_reason "the toolkit of ${MERGEWISE_NVCC} lacks libcublas.so or libcudart_static.a")
    mergewise_without_gpus("install its development packages (docs/install.md)")
  endif()
endif()
if(mergewise_cuda)
  message(STATUS "CUDA kernels: ${MERGEWISE_NVCC} for ${CMAKE_CUDA_ARCHITECTURES}")
  if(MERGEWISE_ONE_GPU_TARGET AND NOT MERGEWISE_CUDA_ARCHITECTURES)
    message(STATUS "Building for one GPU target (${CMAKE_CUDA_ARCHITECTURES}), which older GPUs and drivers may not run: "
                   "MERGEWISE_ONE_GPU_TARGET=OFF builds for all GPUs")
  endif()
else()
  message(STATUS "CUDA kernels: left out (no usable nvcc, or MERGEWISE_CUDA=OFF)")
endif()

# CUDA's headers, for sources that only call its runtime. Tests compile all that is CUDA with the host's compiler and
# these, nvcc or not; what they need of them is in tests/emulation/mocks/cuda too, for machines without the toolkit.
function(mergewise_check_cuda_headers result directory)
  file(STRINGS ${directory}/cuda_runtime_api.h version REGEX "^#define CUDART_VERSION ")
  string(REGEX MATCH "[0-9]+" version "${version}")
  if(NOT mergewise_cuda AND (version LESS 12000 OR NOT EXISTS ${directory}/cublas_v2.h))
    set(${result} FALSE PARENT_SCOPE)
  endif()
endfunction()
find_path(MERGEWISE_CUDA_HEADERS cuda_runtime_api.h VALIDATOR mergewise_check_cuda_headers
          HINTS ${CMAKE_CUDA_TOOLKIT_INCLUDE_DIRECTORIES} /usr/local/cuda/include DOC "Directory of CUDA's headers")
mark_as_advanced(MERGEWISE_CUDA_HEADERS)
add_library(mergewise_cuda_headers INTERFACE)
target_include_directories(mergewise_cuda_headers SYSTEM INTERFACE
  $<IF:$<BOOL:${MERGEWISE_CUDA_HEADERS}>,${MERGEWISE_CUDA_HEADERS},${PROJECT_SOURCE_DIR}/tests/emulation/mocks/cuda/no_toolkit>)

# mergewise_cuda_library(NAME SOURCES a.cpp b.cu ... [DEPENDS mergewise::device ...] [PRIVATE fmt::fmt ...]
#                        [VENDOR CUDA::cublas ...])
# Declares mergewise::NAME if nvcc is found, and mergewise::NAME_mocked for tests. The host compiler builds the latter from
# the same sources, against tests/emulation/mocks/cuda instead of the CUDA runtime. It needs the headers of the VENDOR
# libraries but does not link them. Dependencies that this function declared are replaced by their _mocked variants.
# Sanitized builds omit it to save CI time. They check the kernels through tests/emulation/simt.
function(mergewise_cuda_library name)
  cmake_parse_arguments(arg "" "" "SOURCES;DEPENDS;PRIVATE;VENDOR" ${ARGN})
  set_property(GLOBAL APPEND PROPERTY mergewise_cuda_libraries mergewise::${name})
  if(mergewise_cuda)
    mergewise_library(${name} SOURCES ${arg_SOURCES} DEPENDS ${arg_DEPENDS} mergewise_cuda_headers
                      PRIVATE ${arg_PRIVATE} ${arg_VENDOR})
    set_target_properties(mergewise_${name} PROPERTIES POSITION_INDEPENDENT_CODE ON MERGEWISE_VENDOR "${arg_VENDOR}")
  endif()
  if(MERGEWISE_TESTS AND NOT MERGEWISE_SANITIZE AND (MERGEWISE_CUDA_HEADERS OR NOT arg_VENDOR))
    get_property(cuda_libraries GLOBAL PROPERTY mergewise_cuda_libraries)
    set(depends "")
    foreach(library ${arg_DEPENDS})
      if(library IN_LIST cuda_libraries)
        string(APPEND library _mocked)
      endif()
      list(APPEND depends ${library})
    endforeach()
    set(sources "")
    foreach(source ${arg_SOURCES})
      if(source MATCHES "\\.cu$")
        # CMake knows one language for a file in a directory, so the host's compiler gets it by another name.
        file(CONFIGURE OUTPUT ${source}.cpp CONTENT "#include \"${CMAKE_CURRENT_SOURCE_DIR}/${source}\"\n")
        set(source ${CMAKE_CURRENT_BINARY_DIR}/${source}.cpp)
      endif()
      list(APPEND sources ${source})
    endforeach()
    mergewise_library(${name}_mocked SOURCES ${sources} DEPENDS ${depends} mergewise::fake_cuda PRIVATE ${arg_PRIVATE})
    mergewise_untimed(mergewise_${name}_mocked)
    set_target_properties(mergewise_${name}_mocked PROPERTIES EXCLUDE_FROM_ALL $<NOT:$<BOOL:${MERGEWISE_ALL_TESTS}>>)
  endif()
endfunction()

# mergewise_cuda_module(NAME SOURCES a.cpp ... PARTS device_cuda ... [PRIVATE fmt::fmt ...])
# Declares the loadable module lib/NAME.so. It contains the PARTS, which mergewise_cuda_library() declared, and links their
# vendor libraries. It resolves all other symbols from the loading binary, which must set ENABLE_EXPORTS.
function(mergewise_cuda_module name)
  cmake_parse_arguments(arg "" "" "SOURCES;PARTS;PRIVATE" ${ARGN})
  add_library(${name} MODULE ${arg_SOURCES})
  target_link_libraries(${name} PRIVATE mergewise_options mergewise_cuda_headers CUDA::cudart_static ${arg_PRIVATE})
  target_link_options(${name} PRIVATE LINKER:-z,lazy)  # so that the loader can ask an old library for its version
  foreach(part ${arg_PARTS})
    target_sources(${name} PRIVATE $<TARGET_OBJECTS:mergewise_${part}>)
    target_link_libraries(${name} PRIVATE $<TARGET_PROPERTY:mergewise_${part},MERGEWISE_VENDOR>)
  endforeach()
  set_target_properties(${name} PROPERTIES
    PREFIX "" LINKER_LANGUAGE CXX LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
endfunction()

# mergewise_gpu_check(NAME): a program that ci/gpu_check.sh runs, which takes it along in a bundle.
add_custom_target(gpu_checks)
function(mergewise_gpu_check name)
  add_dependencies(gpu_checks ${name})
  install(TARGETS ${name} RUNTIME DESTINATION libexec COMPONENT gpu_checks EXCLUDE_FROM_ALL)
endfunction()

# NCCL: its library, empty where it is not usable. Conda keeps it beside nvcc's bin/, and not with CUDA's headers.
get_filename_component(nvcc_directory "${MERGEWISE_NVCC}" DIRECTORY)
# NCCL_HOME overrides every other place, and what an earlier configuration found.
if(NOT NCCL_HOME)
  set(NCCL_HOME "$ENV{NCCL_HOME}")
endif()
if(NCCL_HOME AND mergewise_cuda)
  set(only_there PATHS "${NCCL_HOME}" NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH NO_CACHE)
  find_path(home_headers nccl.h PATH_SUFFIXES include ${only_there})
  find_library(home_library NAMES nccl libnccl.so.2 PATH_SUFFIXES lib lib64 lib/${CMAKE_LIBRARY_ARCHITECTURE} ${only_there})
  if(home_headers AND home_library)
    set(MERGEWISE_NCCL_HEADERS "${home_headers}" CACHE PATH "Directory of NCCL's header" FORCE)
    set(MERGEWISE_NCCL "${home_library}" CACHE FILEPATH "NCCL's library" FORCE)
    cmake_path(GET home_library PARENT_PATH mergewise_nccl_home_libraries)
    list(INSERT CMAKE_INSTALL_RPATH 1 "${mergewise_nccl_home_libraries}")
  else()
    message(WARNING "  Building without NCCL_HOME, because ${NCCL_HOME} lacks include/nccl.h or lib/libnccl.so: correct it")
  endif()
endif()
find_path(MERGEWISE_NCCL_HEADERS nccl.h HINTS ${MERGEWISE_CUDA_HEADERS} ${nvcc_directory}/../include
          DOC "Directory of NCCL's header")
find_library(MERGEWISE_NCCL NAMES nccl libnccl.so.2 NAMES_PER_DIR
             HINTS ${MERGEWISE_NCCL_HEADERS}/../lib ${MERGEWISE_CUDA_HEADERS}/../lib DOC "NCCL's library")
mark_as_advanced(MERGEWISE_NCCL_HEADERS MERGEWISE_NCCL)
set(nccl_fix "set NCCL_HOME to the directory of NCCL 2.19 or later (docs/install.md)")
if(MERGEWISE_NCCL_HEADERS AND MERGEWISE_NCCL)
  target_include_directories(mergewise_cuda_headers SYSTEM BEFORE INTERFACE ${MERGEWISE_NCCL_HEADERS})
  file(STRINGS ${MERGEWISE_NCCL_HEADERS}/nccl.h nccl_version REGEX "^#define NCCL_(MAJOR|MINOR|PATCH) ")
  string(REGEX MATCHALL "[0-9]+" nccl_version "${nccl_version}")
  list(JOIN nccl_version . nccl_version)
  if(nccl_version VERSION_LESS 2.19)
    set(MERGEWISE_NCCL "")
    if(mergewise_cuda)
      set(mergewise_no_gpu_reason "NCCL 2.19 or later is needed, found ${nccl_version} at ${MERGEWISE_NCCL_HEADERS}/nccl.h")
      mergewise_without_gpus("${nccl_fix}")
    endif()
  endif()
else()
  set(MERGEWISE_NCCL "")
  if(mergewise_cuda)  # The compression hook needs no NCCL, so this is no error even with MERGEWISE_CUDA=ON.
    set(mergewise_no_gpu_reason "NCCL's header or library was not found")
    message(WARNING "  Building without the module for GPUs, because ${mergewise_no_gpu_reason}: ${nccl_fix}")
  endif()
endif()
