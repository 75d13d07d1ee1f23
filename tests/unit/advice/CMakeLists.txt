# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_advice
  SOURCES causes_test.cpp recommendation_test.cpp whole_trace_test.cpp
  DEPENDS mergewise::advice mergewise::session
  LABELS unit)
