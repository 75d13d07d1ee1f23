# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_verdict
  SOURCES conclusion_test.cpp ranking_test.cpp sweep_table_test.cpp
  DEPENDS mergewise::verdict
  LABELS unit)
