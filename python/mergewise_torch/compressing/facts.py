# SPDX-License-Identifier: Apache-2.0
"""Names what the ranks' hooks must share, before they send a gradient.

Hooks that differ either start collectives of different sizes, which aborts the process, or decompress the same messages
into different means, which splits the replicas without a word.
"""

from mergewise_torch.compressing.settings import Settings
from mergewise_torch.kernels import library
from mergewise_torch.ranks.agreement import Disagreement, Facts, RankAbsent, RankFailed, RanksDiffer

STEPS, LOSSY_STEPS, BUCKETS = "the step count", "the count of lossy steps", "the checksum of the saved buckets"
COMPRESSOR = "the compressor"
CHECKSUM = "the checksum of the starting weights"
VERSION = "the version of the kernels"
UNSCALED = "the use of clip together with scaler"
LOAD_ON_ALL = "call load_state_dict() on all ranks, each with its own state of the same step"
REMEDIES = {
    **dict.fromkeys((STEPS, LOSSY_STEPS, BUCKETS, CHECKSUM), LOAD_ON_ALL),
    VERSION: "install the same release of mergewise on all hosts",
}


def facts_of(settings: Settings, ranks: int) -> Facts:
    """Returns the settings that must be equal. The others only change what a rank puts into its own message."""
    private = {"messages", "momentum", "clip"}
    if settings.id != "randk":  # Without a memory, randk divides the mean by its density.
        private.add("memory")
    draws_positions = settings.id == "randk" and settings.option("indices") != "sent"
    draws_ties = settings.id in ("signsgd", "signum") and ranks % 2 == 0
    # With int8 and int4, the buckets decide which rank rounds a mean, so the result would depend on them.
    if not draws_positions and not draws_ties and not settings.bits:
        private.add("seed")
    options = (part.split("=") for part in settings.complete.split(",")[1:])
    facts = {COMPRESSOR: settings.id, **{name: value for name, value in options if name not in private}}
    if facts.get("seed") == "run":  # The hook belongs to no run of the benchmarks, and uses 0.
        facts["seed"] = "0"
    if settings.id != "none":  # Even where it changes no value, each tensor's part of the message is padded.
        facts["apart"] = str(settings.apart)
    if settings.bits:  # Messages of other versions have the same size, but other levels.
        facts[VERSION] = str(library.INTERFACE)
    return facts


def explained(error: Disagreement) -> str:
    """Returns why the hooks cannot train together, and what to do."""
    if isinstance(error, RanksDiffer):
        remedy = REMEDIES.get(error.fact, "pass the same value on all ranks")
        return f"the ranks' compression hooks differ, as {error}: {remedy}"
    if isinstance(error, RankAbsent):
        return (
            f"rank {error.reporter} loaded a compression state during the training, but not all ranks came to the "
            f"next step with one within half of the process group's timeout: {LOAD_ON_ALL}"
        )
    return f"on rank {error.rank}, {error}" if isinstance(error, RankFailed) else str(error)
