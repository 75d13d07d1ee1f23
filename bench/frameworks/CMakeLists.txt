# SPDX-License-Identifier: Apache-2.0
mergewise_library(frameworks
  SOURCES export_horovod.cpp
  DEPENDS mergewise::prepare
  PRIVATE fmt::fmt)
mergewise_untimed(mergewise_frameworks)
