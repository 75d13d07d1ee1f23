// SPDX-License-Identifier: Apache-2.0
// Declares the test suite that every device must pass. To add a device, instantiate it in a small
// file such as host_device.cpp, and add that file to CMakeLists.txt.
#pragma once

#include "bench/device/device.hpp"

#include <gtest/gtest.h>

#include <memory>

namespace mergewise {

/// Null where this machine has no such device: then the suite is skipped.
using DeviceMaker = std::unique_ptr<Device> (*)();

class DeviceContract : public testing::TestWithParam<DeviceMaker> {
 protected:
  void SetUp() override {
    if (device_ == nullptr) GTEST_SKIP() << "there is no such device here";
  }

  std::unique_ptr<Device> device_ = GetParam()();
};

}  // namespace mergewise
