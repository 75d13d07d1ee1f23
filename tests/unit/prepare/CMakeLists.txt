# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_prepare
  SOURCES accumulation_test.cpp compressors_test.cpp planning_test.cpp
  DEPENDS mergewise::prepare
  LABELS unit)
