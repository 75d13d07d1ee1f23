# SPDX-License-Identifier: Apache-2.0
mergewise_library(ratio
  SOURCES batch_search.cpp ratio_jobs.cpp
  DEPENDS mergewise::loaders mergewise::result
  PRIVATE fmt::fmt)
