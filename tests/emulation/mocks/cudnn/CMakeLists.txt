# SPDX-License-Identifier: Apache-2.0
# Mergewise looks these functions up at run time, so a test program must export them.
mergewise_library(fake_cudnn
  SOURCES fake_cudnn.cpp
  DEPENDS mergewise::fake_cuda)
