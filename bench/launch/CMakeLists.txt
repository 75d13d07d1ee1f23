# SPDX-License-Identifier: Apache-2.0
mergewise_library(launch
  SOURCES launcher.cpp
  DEPENDS mergewise::control mergewise::prepare
  PRIVATE fmt::fmt mergewise::result)
