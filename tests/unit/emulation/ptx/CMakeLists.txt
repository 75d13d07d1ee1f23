# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_ptx
  SOURCES checks_test.cpp instructions_test.cpp module_test.cpp
  DEPENDS mergewise::ptx
  LABELS unit)

if(TARGET mergewise_emulated)
  add_library(ptx_samples OBJECT samples.cu)
  target_link_libraries(ptx_samples PRIVATE mergewise_options)
  target_sources(unit_ptx PRIVATE runtime_test.cpp $<TARGET_OBJECTS:ptx_samples>)
  target_link_libraries(unit_ptx PRIVATE mergewise_emulated)
endif()
