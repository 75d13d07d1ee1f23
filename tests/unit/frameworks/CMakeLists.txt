# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_frameworks
  SOURCES export_ddp_test.cpp export_horovod_test.cpp
  DEPENDS mergewise::frameworks
  LABELS unit)
