# SPDX-License-Identifier: Apache-2.0
"""Writes exports with the tables of Nsight Systems, which records no kernels without a GPU. Times are microseconds."""

import sqlite3
import struct
import zlib
from pathlib import Path
from typing import Any

from simulated_traces import NODE

SCHEMA = """
CREATE TABLE StringIds (id INTEGER PRIMARY KEY, value);
CREATE TABLE ThreadNames (nameId, globalTid);
CREATE TABLE ANALYSIS_DETAILS (duration);
CREATE TABLE META_DATA_CAPTURE (name, value);
CREATE TABLE NVTX_EVENTS (start, end, text, globalTid, textId, binaryData);
CREATE TABLE NVTX_PAYLOAD_SCHEMA_ENTRIES (schemaId, type, name, offset);
INSERT INTO NVTX_PAYLOAD_SCHEMA_ENTRIES VALUES (7, 18, 'NCCL communicator ID', NULL),
  (7, 22, 'Message size [bytes]', 8);
CREATE TABLE CUPTI_ACTIVITY_KIND_RUNTIME (start, end, eventClass, globalTid, correlationId, nameId);
CREATE TABLE CUPTI_ACTIVITY_KIND_KERNEL (start, end, deviceId, streamId, correlationId, globalPid, demangledName);
"""
CALLS = {
    "allreduce": "AllReduce",
    "_allgather_base": "AllGather",
    "_reduce_scatter_base": "ReduceScatter",
    "send": "Send",
    "recv": "Recv",
}


class Writer:
    """The methods add to the process of `rank`."""

    def __init__(self, file: Path) -> None:
        self.file, self.rank, self.launches = file, 0, 0
        self.database = sqlite3.connect(file)
        self.database.executescript("PRAGMA synchronous = OFF;" + SCHEMA)

    def insert(self, table: str, *values: object) -> int | None:
        return self.database.execute(f"INSERT INTO {table} VALUES ({','.join('?' * len(values))})", values).lastrowid

    def text(self, text: str) -> int | None:
        return self.insert("StringIds", None, text)

    def thread(self, number: int) -> int:
        return (1 << 48) + (900 - self.rank << 24) + number

    def range(self, name: str, start: float, end: float, thread: int = 1, payload: bytes | None = None) -> None:
        self.insert("NVTX_EVENTS", *_ns(start, end), None, self.thread(thread), self.text(name), payload)

    def call(self, name: str, start: float, end: float, thread: int = 1) -> None:
        self.launches += 1
        self.insert(
            "CUPTI_ACTIVITY_KIND_RUNTIME",
            *_ns(start, end),
            0,
            self.thread(thread),
            self.launches,
            self.text(name + "_v7000"),
        )

    def kernel(self, name: str, start: float, end: float, stream: int = 7) -> None:
        """It belongs to the last call."""
        self.insert(
            "CUPTI_ACTIVITY_KIND_KERNEL",
            *_ns(start, end),
            self.rank,
            stream,
            self.launches,
            self.thread(0),
            self.text(name),
        )

    def close(self) -> Path:
        self.database.commit()
        self.database.close()
        return self.file


def _ns(*times: float) -> list[int]:
    return [round(1e3 * time) for time in times]


def export_of(traces: list[dict[str, Any]], file: Path, step: str = "step {}", emit_nvtx: bool = False) -> Path:
    """Takes traces of simulated_traces.Job, and writes what nsys would have recorded of that job."""
    writer = Writer(file)
    for trace in traces:
        writer.rank, events = trace["distributedInfo"]["rank"], trace["traceEvents"]
        writer.insert("ThreadNames", writer.text("pt_autograd_0"), writer.thread(2))
        nodes = [(one["ts"], one["ts"] + one["dur"]) for one in events if one["name"].startswith(NODE)]
        for one in events:
            name, known, start, end = one["name"], one["args"], one["ts"] - 1e12, one["ts"] - 1e12 + one["dur"]
            thread = 1 + any(begin <= one["ts"] < stop for begin, stop in nodes)
            if one["cat"] == "cuda_runtime":
                writer.call(name, *(launch := (start, end, thread)))
            elif kind := CALLS.get(known.get("Collective name")):
                size = 4 * known["In msg nelems"] // (known["Group size"] if kind == "ReduceScatter" else 1)
                payload = struct.pack("<6Q", 1, 7, 16, 32, zlib.crc32(known["Process Group Ranks"].encode()), size)
                writer.range(f"nccl{kind}", *launch, payload)
                writer.kernel(f"ncclDevKernel_{kind}_Sum_f32_RING_LL(ncclDevComm *)", start, end, known["stream"])
            elif one["cat"] == "kernel":
                writer.kernel(name, start, end)
            elif name.startswith("ProfilerStep#"):
                writer.range(step.format(name.partition("#")[2]), start, end)
            elif emit_nvtx:
                writer.range(f"{name}, op_id = 5, sizes = {known.get('Input Dims', [])}", start, end, thread)
    return writer.close()


def export_of_run(file: Path, ranks: range = range(2)) -> Path:
    """Backward lasts from 200 to 400. A collective takes 100 + 20 * rank, from 370 with ddp and 400 with single."""
    writer, at = Writer(file), 0
    blocks = [("ddp", "warm-up", 600), *2 * [("ddp", "measurement", 370), ("<single>", "measurement", 400)]]
    for writer.rank in ranks:
        for plan, phase, sent in blocks:
            at += 1000
            whole, bucket = f" of {plan}, rank {writer.rank}", f", group 0 of {plan}, 400 bytes, rank {writer.rank}"
            writer.range(f"tiny, batch 2, {plan}, none, {phase}", at, at + 900)
            writer.range("iteration" + whole, at + 1, at + 90)
            stages = [
                ("forward" + whole, 100, 200),
                ("backward" + bucket, 200, 380),
                ("backward" + bucket, 384, 400),
                ("compress" + bucket, 400, 410),
                ("collective" + bucket, sent, sent + 100 + 20 * writer.rank),
            ]
            for index, (name, start, end) in enumerate(stages, 1):
                writer.range(name, at + 10 * index, at + 10 * index + 5)
                writer.call("cudaLaunchKernel", at + 10 * index + 1, at + 10 * index + 2)
                writer.kernel("work", at + start, at + end)
            writer.call("cudaLaunchKernel", at + 51, at + 52, thread=9)
            writer.kernel("of another thread", at + 700, at + 800)
    return writer.close()
