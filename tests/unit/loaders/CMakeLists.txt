# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_loaders
  SOURCES accumulation_test.cpp compressors_test.cpp planning_test.cpp
  DEPENDS mergewise::loaders
  LABELS unit)
