# SPDX-License-Identifier: Apache-2.0
if(TARGET nvtx_recorder)
  mergewise_test(unit_nvtx SOURCES ranges_test.cpp DEPENDS mergewise::nvtx LABELS unit)
  add_dependencies(unit_nvtx nvtx_recorder)
endif()
