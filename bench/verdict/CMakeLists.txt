# SPDX-License-Identifier: Apache-2.0
mergewise_library(verdict
  SOURCES conclusion.cpp conclusion_table.cpp conclusion_text.cpp ranking.cpp sweep_table.cpp verdict_text.cpp
  DEPENDS mergewise::result
  PRIVATE fmt::fmt mergewise::advice)
