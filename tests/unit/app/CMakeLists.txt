# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_app
  SOURCES measure_layers_test.cpp plan_document_test.cpp
  DEPENDS mergewise::app
  LABELS unit)
