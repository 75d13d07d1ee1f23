// SPDX-License-Identifier: Apache-2.0
// Holds the end of the help of `mergewise diagnose`, which says how to record its input.
#pragma once

namespace mergewise {

inline constexpr const char* kDiagnoseFooter =
    "Record a few steps on every rank of your training:\n"
    "  from torch.profiler import ProfilerActivity, profile, schedule\n"
    "  with profile(activities=[ProfilerActivity.CPU, ProfilerActivity.CUDA],\n"
    "               schedule=schedule(wait=2, warmup=2, active=10, repeat=1),\n"
    "               record_shapes=True) as p:\n"
    "      for batch in ...:\n"
    "          ...  # one training step\n"
    "          p.step()\n"
    "  p.export_chrome_trace(f\"traces/rank{torch.distributed.get_rank()}.json.gz\")\n"
    "Or put each step into torch.cuda.nvtx.range(\"step\"), and use Nsight Systems:\n"
    "  nsys profile --trace=cuda,nvtx --output training torchrun ...\n"
    "The diagnosis names the largest cause first: a late rank, an idle device, other collectives, "
    "or the "
    "buckets.\n"
    "It names a rank only if chance cannot explain how late it is.\n"
    "It proposes other buckets only if they are predicted to gain 2 % or more.\n"
    "Given the result.json of `run` or `simulate`, it explains the exposed time of every case.\n"
    "Given a profile of `run --nvtx groups`, it reports each case's hidden and exposed "
    "communication.";

}  // namespace mergewise
