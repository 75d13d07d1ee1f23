# SPDX-License-Identifier: Apache-2.0
# Gives the target mergewise_gloo: the distribution's Gloo (libgloo-dev) where there is one, else a pinned revision
# built from source. FETCHCONTENT_SOURCE_DIR_GLOO, also as an environment variable, names a copy of that source.
if(NOT "$ENV{FETCHCONTENT_SOURCE_DIR_GLOO}" STREQUAL "")
  get_filename_component(gloo_copy "$ENV{FETCHCONTENT_SOURCE_DIR_GLOO}" ABSOLUTE BASE_DIR ${PROJECT_SOURCE_DIR})
  set(FETCHCONTENT_SOURCE_DIR_GLOO "${gloo_copy}" CACHE PATH "A copy of Gloo's source" FORCE)
endif()
if(NOT FETCHCONTENT_SOURCE_DIR_GLOO)
  find_package(Gloo QUIET CONFIG)
elseif(NOT EXISTS "${FETCHCONTENT_SOURCE_DIR_GLOO}/gloo/allreduce.h")
  message(FATAL_ERROR "FETCHCONTENT_SOURCE_DIR_GLOO is ${FETCHCONTENT_SOURCE_DIR_GLOO}, which has no gloo/allreduce.h: "
                      "set it to the top directory of Gloo's source (docs/install.md)")
endif()

add_library(mergewise_gloo INTERFACE)
if(NOT Gloo_FOUND)
  if(NOT FETCHCONTENT_SOURCE_DIR_GLOO)
    message(STATUS "Gloo: downloading its pinned source; without access to GitHub, set FETCHCONTENT_SOURCE_DIR_GLOO "
                   "(docs/install.md)")
  endif()
  include(FetchContent)
  set(GLOO_INSTALL OFF CACHE BOOL "" FORCE)
  set(GLOO_STATIC_OR_SHARED STATIC CACHE STRING "" FORCE)
  FetchContent_Declare(gloo
    GIT_REPOSITORY https://github.com/pytorch/gloo.git
    GIT_TAG a6989692a038ea5c8758bf49d15373373f885dca
    GIT_SUBMODULES "")
  FetchContent_MakeAvailable(gloo)
  set_target_properties(gloo PROPERTIES UNITY_BUILD OFF)  # Gloo does not support unity builds.
  target_include_directories(mergewise_gloo SYSTEM INTERFACE ${gloo_SOURCE_DIR} ${gloo_BINARY_DIR})
  install(FILES ${gloo_SOURCE_DIR}/LICENSE DESTINATION share/licenses RENAME gloo)
endif()
target_link_libraries(mergewise_gloo INTERFACE gloo)
# That directory replaces a header that Gloo's packages lack.
target_compile_options(mergewise_gloo INTERFACE "SHELL:-idirafter \"${PROJECT_SOURCE_DIR}/cmake/include\"")
