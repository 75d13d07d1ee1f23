# SPDX-License-Identifier: Apache-2.0
# Defines what `cmake --install` installs. There are three components besides the binary. `library` is installed with it.
# ci/bundle.sh requests `gpu_checks` (mergewise_gpu_check()) and `bundle`.
include(CMakePackageConfigHelpers)

install(TARGETS mergewise_installed)
if(TARGET mergewise_steps_installed)
  install(TARGETS mergewise_steps_installed)
endif()
# Messages cite the manual as docs/NAME.md. Its table of contents is in README.md.
install(SCRIPT ${CMAKE_CURRENT_LIST_DIR}/MergewiseInstallManual.cmake)

install(PROGRAMS ci/gpu_check.sh DESTINATION . COMPONENT bundle EXCLUDE_FROM_ALL)
install(DIRECTORY tests/emulation/cuda_torch DESTINATION share/mergewise COMPONENT bundle EXCLUDE_FROM_ALL
        FILES_MATCHING PATTERN "*.py" REGEX "/(mock_cuda|__pycache__|conftest.py|test_[a-z_]*.py)$" EXCLUDE)
install(FILES bench/micro/race_gpu.py bench/micro/plain_torch_compressors.py bench/micro/cub_top_k.cu
        DESTINATION share/mergewise/race COMPONENT bundle EXCLUDE_FROM_ALL)
install(FILES LICENSE DESTINATION . COMPONENT bundle EXCLUDE_FROM_ALL)
install(FILES ci/packaging/bundle_readme.md DESTINATION . RENAME README.md COMPONENT bundle EXCLUDE_FROM_ALL)

# A wheel (pyproject.toml) takes the libraries along, after all else is installed.
if(SKBUILD)
  if(mergewise_portable)
    mergewise_link_portable()
  endif()
  option(MERGEWISE_CUDA_RPATH "Let the installed program search the conda environment of CUDA that built it" ON)
  set(nvidia_libraries ${mergewise_nccl_home_libraries})
  if(mergewise_conda AND mergewise_cuda AND MERGEWISE_CUDA_RPATH)
    list(APPEND nvidia_libraries "${mergewise_conda_cuda}/lib")
  endif()
  list(JOIN nvidia_libraries ":" nvidia_libraries)
  install(CODE "execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND bash [[${PROJECT_SOURCE_DIR}/ci/packaging/copy_libraries.sh]]
                                \"\${CMAKE_INSTALL_PREFIX}\" [[${BLAS_openblas_LIBRARY}]]
                                [[${nvidia_libraries}]])" COMPONENT wheel)
endif()

# Instrumented libraries link only with the sanitizer's runtime, which must not be forced on their users.
if(MERGEWISE_SANITIZE)
  install(CODE [[message(STATUS "Left out: the libraries, which are sanitized; install a release build for them")]]
          COMPONENT library)
  return()
endif()

# mergewise_export(NAME HEADER...): mergewise::NAME of the installed package, and the public headers of bench/NAME.
function(mergewise_export name)
  set_target_properties(mergewise_${name} PROPERTIES EXPORT_NAME ${name})
  target_compile_features(mergewise_${name} INTERFACE cxx_std_23)
  install(TARGETS mergewise_${name} EXPORT mergewise ARCHIVE DESTINATION lib COMPONENT library
          INCLUDES DESTINATION include/mergewise)
  list(TRANSFORM ARGN PREPEND bench/${name}/ OUTPUT_VARIABLE headers)
  install(FILES ${headers} DESTINATION include/mergewise/bench/${name} COMPONENT library)
endfunction()

mergewise_export(core compressor_spec.hpp device_kind.hpp dtype.hpp error.hpp host_pace.hpp options.hpp run_modes.hpp segment.hpp
                 units.hpp)
mergewise_export(config memory_config.hpp node.hpp run_config.hpp run_request.hpp simulate_config.hpp)
mergewise_export(cost algorithm.hpp cluster.hpp cost_model.hpp fit.hpp link_kind.hpp profile.hpp wire.hpp)
mergewise_export(plan merge_plan.hpp time_model.hpp timeline.hpp)
mergewise_export(strategies registry.hpp strategy.hpp)
install(FILES ${PROJECT_BINARY_DIR}/generated/bench/core/version.hpp DESTINATION include/mergewise/bench/core
        COMPONENT library)

set(package lib/cmake/mergewise)
install(EXPORT mergewise NAMESPACE mergewise:: FILE mergewise-targets.cmake DESTINATION ${package} COMPONENT library)
write_basic_package_version_file(mergewise-config-version.cmake COMPATIBILITY SameMajorVersion)
install(FILES cmake/mergewise-config.cmake ${PROJECT_BINARY_DIR}/mergewise-config-version.cmake
        DESTINATION ${package} COMPONENT library)
