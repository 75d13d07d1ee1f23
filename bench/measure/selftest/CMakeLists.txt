# SPDX-License-Identifier: Apache-2.0
mergewise_library(selftest
  SOURCES anonymous.cpp child_process.cpp in_child.cpp kernel_check.cpp selftest.cpp steps.cpp stream_checks.cpp
  DEPENDS mergewise::backend mergewise::launch
  PRIVATE fmt::fmt)
