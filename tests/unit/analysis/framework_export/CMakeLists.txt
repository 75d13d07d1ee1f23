# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_framework_export
  SOURCES export_ddp_test.cpp export_horovod_test.cpp
  DEPENDS mergewise::framework_export
  LABELS unit TIER slow)
