# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_result
  SOURCES environment_test.cpp facts_test.cpp result_reader_test.cpp result_test.cpp trace_test.cpp write_file_test.cpp
  DEPENDS mergewise::result
  LABELS unit)
