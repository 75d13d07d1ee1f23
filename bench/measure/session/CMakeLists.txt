# SPDX-License-Identifier: Apache-2.0
mergewise_library(session
  SOURCES calibration_screen.cpp calibration_session.cpp check_session.cpp cluster_calibration.cpp rank_session.cpp result_text.cpp
          resume_session.cpp run_session.cpp shutdown.cpp
  DEPENDS mergewise::run
  PRIVATE fmt::fmt)
