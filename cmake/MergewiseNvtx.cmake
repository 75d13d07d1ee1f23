# SPDX-License-Identifier: Apache-2.0
# Gives the target mergewise_nvtx_headers where NVTX 3 is found, which has only headers. They are part of the CUDA
# toolkit, and of NVIDIA's package nvidia-nvtx, which pip's build and ci/setup.sh install. Set MERGEWISE_NVTX_INCLUDE to
# their directory, or to OFF to leave the ranges out.
get_filename_component(nvcc_directory "${MERGEWISE_NVCC}" DIRECTORY)
set(nvtx_packages ${CMAKE_PREFIX_PATH} ${PROJECT_SOURCE_DIR}/build/nvtx)
list(TRANSFORM nvtx_packages APPEND /nvidia/cu13/include)
find_path(MERGEWISE_NVTX_INCLUDE nvtx3/nvToolsExt.h
          HINTS ${CMAKE_CUDA_TOOLKIT_INCLUDE_DIRECTORIES} "${nvcc_directory}/../include" /usr/local/cuda/include
          PATHS ${nvtx_packages}
          DOC "The directory that has nvtx3/")
mark_as_advanced(MERGEWISE_NVTX_INCLUDE)
if(MERGEWISE_NVTX_INCLUDE)
  add_library(mergewise_nvtx_headers INTERFACE)
  target_include_directories(mergewise_nvtx_headers SYSTEM INTERFACE ${MERGEWISE_NVTX_INCLUDE})
  target_link_libraries(mergewise_nvtx_headers INTERFACE ${CMAKE_DL_LIBS})
  file(GLOB nvtx_licenses ${MERGEWISE_NVTX_INCLUDE}/../../../nvidia_nvtx-*.dist-info/licenses/*)
  if(SKBUILD AND nvtx_licenses)
    install(FILES ${nvtx_licenses} DESTINATION share/licenses RENAME nvidia-nvtx COMPONENT wheel)
  endif()
else()
  message(STATUS "NVTX ranges: left out (no nvtx3/nvToolsExt.h)")
endif()
