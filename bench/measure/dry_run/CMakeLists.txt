# SPDX-License-Identifier: Apache-2.0
mergewise_library(dry_run
  SOURCES dry_run.cpp
  DEPENDS mergewise::run
  PRIVATE fmt::fmt)
