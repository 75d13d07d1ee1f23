# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_advice
  SOURCES recommendation_test.cpp
  DEPENDS mergewise::advice mergewise::session
  LABELS unit)
