# SPDX-License-Identifier: Apache-2.0
"""Caches the result of a bucket search in a file, so a job with the same model and setup need not measure again.

The key cannot tell that the network has changed, so only a job that sets MERGEWISE_CACHE uses the cache.
"""

import hashlib
import json
import os
import platform
import re
import socket
from dataclasses import asdict
from pathlib import Path

import torch

from mergewise_torch.atomic_file import atomic_write
from mergewise_torch.errors import BucketError
from mergewise_torch.ranks.group import Ranks
from mergewise_torch.search.candidate import Arguments
from mergewise_torch.search.model_info import CAPS, DdpModelInfo
from mergewise_torch.search.planner import Profile
from mergewise_torch.search.result import SearchResult

CacheKey = dict[str, object]

SCHEMA = "mergewise/buckets/1"
# The cache key omits these DDP arguments, because they differ between ranks or are objects.
PLACEMENT_ARGS = ("device_ids", "output_device", "process_group", "device_mesh")
# The cache key omits the NCCL variables that do not affect speed, since they often differ between jobs.
NCCL_SETTING = re.compile(r"NCCL_(?!DEBUG|COMM_ID|.*DUMP)")
# The key omits batch size, autocast, TF32, checkpointing and accumulation. They all affect the step time, so a cached
# result is used only if the step time has changed by at most this fraction.
TOLERANCE = 0.25


def cache_key(info: DdpModelInfo, ranks: Ranks) -> CacheKey:
    """Returns the cache key. All ranks must call this. Raises BucketError if their models or arguments differ."""
    own = {
        "parameters": _digest([[list(p.shape), str(p.dtype)] for p in info.parameters.values()]),
        "arguments": {
            name: repr(value) for name, value in sorted(info.arguments.items()) if name not in PLACEMENT_ARGS
        },
        "frozen": _digest([[list(p.shape), str(p.dtype)] for p in info.module.parameters() if not p.requires_grad]),
        "nccl": _digest({name: value for name, value in os.environ.items() if NCCL_SETTING.match(name)}),
        "compiled": info.compiled,
    }
    gathered = ranks.gather((own, socket.gethostname(), _host_kind(info)))
    for rank, (other, _, _) in enumerate(gathered):
        for what in ("parameters", "arguments"):
            if other[what] != gathered[0][0][what]:
                raise BucketError(f"rank {rank} has other {what} than rank 0, expected the same on all")
    return {
        **own,
        "ranks": ranks.size,
        "hosts": len({host for _, host, _ in gathered}),
        "backend": ranks.backend,
        "host_kinds": sorted({kind for _, _, kind in gathered}),
        "torch": str(torch.__version__),
    }


def _is_requested() -> bool:
    return bool(os.environ.get("MERGEWISE_CACHE"))


def cache_file(key: CacheKey) -> Path:
    return Path(os.path.expanduser(os.environ["MERGEWISE_CACHE"])) / f"buckets-{_digest(key)}.json"


def load_result(key: CacheKey, budget: float) -> tuple[SearchResult, float] | None:
    """Returns the result and its step time, unless it is missing, damaged, or inconclusive with a smaller budget."""
    if not _is_requested():
        return None
    try:
        document = json.loads(cache_file(key).read_text(encoding="utf-8-sig"))
        result, step_ns = SearchResult(**document["answer"]), float(document["step_ns"])
        usable = document["schema"] == SCHEMA and document["key"] == key and _are_caps(result.caps)
        return (result, step_ns) if usable and (result.settled or budget <= document["budget"]) else None
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return None


def is_same_step(recorded_ns: float, measured_ns: float) -> bool:
    return 1 - TOLERANCE <= measured_ns / recorded_ns <= 1 + TOLERANCE if recorded_ns > 0 else False


def save_result(key: CacheKey, budget: float, result: SearchResult, profile: Profile, step_ns: float) -> str:
    """Saves the result and the profile, and returns a sentence with the path. A write error only changes that text."""
    if not _is_requested():
        return ""
    file = cache_file(key)
    document = {"schema": SCHEMA, "key": key, "budget": budget, "step_ns": step_ns, "answer": asdict(result)}
    try:
        for path, content in ((file.with_suffix(".profile.json"), profile), (file, document)):
            with atomic_write(path) as stream:  # Another job may be reading the file.
                stream.write(f"{json.dumps(content, indent=1)}\n".encode())
    except OSError as error:
        return f"It could not be cached in {file.parent} ({error.strerror}): set MERGEWISE_CACHE to another directory."
    return f"Cached in {file}."


def _are_caps(caps: Arguments) -> bool:
    numbers = [*caps.get("bucket_cap_mb_list", []), caps.get("bucket_cap_mb", 0)]
    return set(caps) <= set(CAPS) and all(isinstance(cap, int | float) and 0 <= cap < 2**40 for cap in numbers)


def _digest(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:16]


def _host_kind(info: DdpModelInfo) -> str:
    try:
        named = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    except OSError:
        named = None
    cpu = named[1] if named else platform.machine()
    return ", ".join([f"{os.cpu_count()} x {cpu}", *map(torch.cuda.get_device_name, info.gpus)])
