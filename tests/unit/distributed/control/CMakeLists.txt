# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_control
  SOURCES channel_test.cpp control_plane_test.cpp coordinator_test.cpp identity_test.cpp bootstrap_test.cpp message_test.cpp
          placement_test.cpp rendezvous_test.cpp slowdown_test.cpp failure_messages_test.cpp
  DEPENDS mergewise::control fmt::fmt
  LABELS unit TIER slow
  TIMEOUT 120)
