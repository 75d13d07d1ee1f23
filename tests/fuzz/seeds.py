# SPDX-License-Identifier: Apache-2.0
"""Makes the first inputs of each fuzzer from the files and the writers of our own tests."""

import gzip
import json
import re
import struct
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/cli"), str(ROOT / "examples")]

from ddp_traces import MIB, Run  # noqa: E402
from parallel_traces import Mesh  # noqa: E402
from simulated_traces import Job  # noqa: E402


def joined(ranks: list[dict[str, Any]]) -> bytes:
    """Puts each event on a line of its own that ends with a comma, so that any line can be dropped or moved."""
    texts = []
    for trace in ranks:
        header = json.dumps({**trace, "traceEvents": None}, separators=(",", ":"))
        events = "".join(json.dumps(event, separators=(",", ":")) + ",\n" for event in trace["traceEvents"])
        texts.append(header.replace('"traceEvents":null', f'"traceEvents":[\n{events}{{}}]'))
    return "\f".join(texts).encode()


def recorded(step: Callable[[Job], None], ranks: int = 2, steps: int = 2) -> list[dict[str, Any]]:
    job = Job(ranks, per_mib=200, per_host=1)
    for number in range(steps):
        with job.step(number):
            job.load(lambda rank: 5000 * rank)
            step(job)
    return job.traces()


def traces() -> Iterator[bytes]:
    yield (ROOT / "tests/golden/traces/torch_2_4_cpu.json").read_bytes()
    small: dict[str, Any] = {"ranks": 2, "steps": 1, "sizes": [MIB, 2 * MIB]}
    for other in [
        {},
        {"gloo": True},
        {"shapes": False},
        {"broadcast": True},
        {"gloo": True, "steps": 4, "delays": {1: [9000]}},
    ]:
        ranks = Run(**{**small, **other}).traces()
        yield from (joined(ranks), joined(ranks[:1]))
    one = joined(Run(**small, gloo=True).traces()[:1])
    yield gzip.compress(one, mtime=0)
    yield one.replace(b"aten::mm", b'a "quoted" C:\\name \xff').replace(b'"args":{}', b'"args":{"a":nan}')
    merged = [
        {**event, "args": {**event["args"], "rank": rank}}
        for rank, trace in enumerate(Run(**small, gloo=True).traces())
        for event in trace["traceEvents"]
    ]
    yield joined([{"traceEvents": merged}])
    ddp = recorded(lambda job: job.ddp_pass(sizes=(1, 8)), steps=3)
    yield joined(ddp)
    yield joined([{**ddp[0], "nsight_export": "a.sqlite", "nsight_notes": ["a note"], "baseTimeNanoseconds": 1}])
    fsdp = recorded(Job.fsdp_pass)
    yield joined(fsdp)
    yield joined([{**fsdp[0], "deviceProperties": [{"totalGlobalMem": 2**34}]}])
    for mesh in (
        Mesh(stages=2, layers=1, micro_batches=2),
        Mesh(shards=2, layers=2),
        Mesh(replicas=2, tensor=2, layers=1),
    ):
        yield joined(recorded(mesh.run, mesh.ranks))


def control() -> Iterator[bytes]:
    """Has the messages of tests/unit/distributed/control/message_test.cpp, alone and framed."""
    protocol = int(re.findall(r"kProtocol = (\d+)", (ROOT / "bench/distributed/control/message.hpp").read_text())[0])
    messages: list[list[int | str]] = [
        [
            "mergewise-hello",
            protocol,
            "token",
            "instance",
            1,
            2,
            "boot",
            42,
            "node",
            "10.0.0.1",
            1,
            0,
            "",
            "job",
            1,
            "config",
            "1",
        ],
        [0, "10.0.0.1", 2, "node0", "node1", 1],
        [1, "a reason"],
        ["measuring", 17],
        [7, 3, 1, "a body"],
        [7, 0, "a reply"],
        [1, 2, 0, 1, "ranks died"],
        [2, "10.0.0.1", 24, 0, 4000, "fd00::1", 64, 1, 0],
        [1, 1, "+-"],
    ]
    stream = b""
    for kind, fields in enumerate(messages, 1):
        body = b"".join(
            struct.pack("<q", one) if isinstance(one, int) else struct.pack("<q", len(one)) + one.encode()
            for one in fields
        )
        stream += struct.pack("<IB", len(body), kind) + body
        yield body
    yield stream


def quantities() -> Iterator[bytes]:
    """Has the short strings of our tests that begin with a number, or that set an option."""
    words = set()
    for file in [*ROOT.glob("tests/unit/co*/*.cpp"), *ROOT.glob("tests/cli/test_*.py")]:
        words.update(re.findall(r'"(\[?-?\d[^"\n]{0,30}|[\w,]+=[^"\s]{1,40})"', file.read_text()))
    return (word.encode() for word in sorted(words))


SEEDS = {"control": control, "quantities": quantities, "traces": traces}
