# SPDX-License-Identifier: Apache-2.0
mergewise_library(replay
  SOURCES
    compressed_reference.cpp device_floats.cpp gradients.cpp message_compressor.cpp half_gradients.cpp local_collective.cpp
    eager_host.cpp order_check.cpp replayable.cpp replayer.cpp replayer_blocks.cpp replayer_prepare.cpp span_recorder.cpp spans.cpp verify.cpp
    checked_gather.cpp gathered_weights.cpp topology.cpp two_round_compressor.cpp two_round_reference.cpp two_rounds.cpp
  DEPENDS mergewise::plan mergewise::stats mergewise::nvtx mergewise::collective mergewise::kernels
  PRIVATE fmt::fmt)
