# SPDX-License-Identifier: Apache-2.0
mergewise_library(selftest
  SOURCES anonymous.cpp child_process.cpp device_checks.cpp in_child.cpp newest_nccl.cpp selftest.cpp steps.cpp
  DEPENDS mergewise::backend mergewise::launch
  PRIVATE fmt::fmt ${CMAKE_DL_LIBS})
