# SPDX-License-Identifier: Apache-2.0
"""Reads the tables of an SQLite export. Times are nanoseconds from the start of its session."""

import json
import re
import sqlite3
from bisect import bisect_right
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from mergewise_report.document import ResultError

KERNELS, COPIES, FILLS = (f"CUPTI_ACTIVITY_KIND_{kind}" for kind in ("KERNEL", "MEMCPY", "MEMSET"))
_CALLS, _RANGES = "CUPTI_ACTIVITY_KIND_RUNTIME", "NVTX_EVENTS"
_EVENTS = (KERNELS, COPIES, FILLS, _CALLS, _RANGES)
_EXPECTED = "expected the file of `nsys export --type sqlite`"
_BACKTRACE = 67  # An event of this class is the backtrace of a call, and no further call.
_PEER_TO_PEER = 10
_PAYLOAD_HEADER = 32  # These are the domain, the schema, the size and the offset, with 8 bytes each.
_PAYLOAD_WIDTHS = {5: 4, 18: 8, 22: 8}  # NVTX has these numbers for int, uint64_t and size_t.


class Range(NamedTuple):
    start: int
    end: int
    thread: int
    name: str
    payload: dict[str, int] | None = None  # Only NCCL's ranges have it.


class RangeIndex:
    """Finds the range around an instant. The ranges are sorted by start, and those of one thread do not nest."""

    def __init__(self, ranges: Iterable[Range]) -> None:
        self._by_thread: dict[int, list[Range]] = {}
        for span in ranges:
            self._by_thread.setdefault(span.thread, []).append(span)

    def around(self, time: int, thread: int | None = None) -> Range | None:
        """Without a thread, it searches all."""
        for ranges in self._by_thread.values() if thread is None else [self._by_thread.get(thread, [])]:
            begun = bisect_right(ranges, time, key=lambda span: span.start)
            if begun and time <= ranges[begun - 1].end:
                return ranges[begun - 1]
        return None


class Call(NamedTuple):
    start: int
    end: int
    thread: int
    name: str
    correlation: int


class Work(NamedTuple):
    """A kernel, a copy or a memset."""

    start: int
    end: int
    table: str
    name: str
    device: int
    stream: int
    correlation: int
    bytes: int
    grid: tuple[int, ...]

    @property
    def is_nccl(self) -> bool:
        return self.name.removeprefix("void ").startswith(("ncclKernel", "ncclDevKernel", "ncclSym"))


class Export:
    """An export lacks the tables that would be empty, and its columns depend on the version of nsys.

    A process is the upper part of its threads' ids. All methods raise ResultError for a damaged file.
    """

    def __init__(self, file: Path, plain: Path) -> None:
        self.file = file
        self._until: int | None = None
        self._uri = f"{plain.absolute().as_uri()}?mode=ro&immutable=1"
        self._check_header(plain)
        self._tables = {name for (name,) in self._query("SELECT name FROM sqlite_master WHERE type = 'table'")}
        if "StringIds" not in self._tables:
            raise ResultError(f"{file}: is an SQLite database, but no export of Nsight Systems, {_EXPECTED}")
        self._strings = {key: str(text) for key, text in self._rows("StringIds", "id", "value")}
        self.epoch: int = next(self._rows("TARGET_INFO_SESSION_START_TIME", "utcEpochNs"), (0,))[0]
        self.host = str(dict(self._rows("TARGET_INFO_SYSTEM_ENV", "", "name value")).get("Hostname", ""))
        self._fields = set(self._rows("NVTX_PAYLOAD_SCHEMA_ENTRIES", "schemaId", "type name offset"))

    def _check_header(self, plain: Path) -> None:
        with plain.open("rb") as stream:
            head = stream.read(100)
        if not head or not b"SQLite format 3\0".startswith(head[:16]):
            raise ResultError(f"{self.file}: is {'no SQLite database' if head else 'empty'}, {_EXPECTED}")
        page, pages = int.from_bytes(head[16:18], "big"), int.from_bytes(head[28:32], "big")
        if (size := plain.stat().st_size) < max(pages * (65536 if page == 1 else page), 512):
            raise ResultError(f"{self.file}: is cut off at byte {size}: copy or export it again")

    def _query(self, query: str) -> Iterator[Any]:
        # A job can have more ranks than a process may have open files, so no connection is kept.
        connection = sqlite3.connect(self._uri, uri=True)
        connection.text_factory = lambda raw: raw.decode(errors="replace")
        try:
            yield from connection.execute(query)
        except sqlite3.Error as error:
            raise ResultError(f"{self.file}: is damaged ({error}): copy or export it again") from None
        finally:
            connection.close()

    def _rows(
        self, table: str, numbers: str, optional: str = "", where: str = "1", distinct: bool = False
    ) -> Iterator[Any]:
        """Leaves out the rows that lack one of the columns `numbers`, as a range that never ended does."""
        if table not in self._tables:
            return iter(())
        known = {row[1] for row in self._query(f"PRAGMA table_info({table})")}
        columns = [f"CAST([{name}] AS INTEGER)" for name in numbers.split()]
        columns += [f"[{name}]" if name in known else "NULL" for name in optional.split()]
        if self._until is not None and table in _EVENTS:
            where += f" AND end <= {self._until}"
        conditions = " AND ".join([where, *(f"[{name}] IS NOT NULL" for name in numbers.split())])
        return self._query(f"SELECT {'DISTINCT' * distinct} {', '.join(columns)} FROM {table} WHERE {conditions}")

    def keep_first(self, most_events: int) -> float:
        """Reads only the beginning from now on, if a process has more events. Returns the share that is kept."""

        def count(until: int) -> int:
            return sum(
                next(self._query(f"SELECT COUNT(*) FROM {table} WHERE end <= {until}"))[0]
                for table in self._tables.intersection(_EVENTS)
            )

        whole = count(2**62)
        if whole <= most_events or not self.has(KERNELS):
            return 1
        most_events *= len(self.processes_with_kernels())
        first, until = map(int, next(self._query(f"SELECT MIN(start), MAX(end) FROM {KERNELS}")))
        kept = whole
        while kept > most_events and until > first:
            self._until = until = first + int((until - first) * 0.9 * most_events / kept)
            kept = count(until)
        return kept / whole

    def has(self, table: str) -> bool:
        return any(self._rows(table, "start"))

    def dropped_payloads(self) -> bool:
        """Whether NVTX payloads were declared in the recording, and the export has none of them as bytes."""
        asked = any(
            "blobs" in str(name).lower() and str(value).lower() in ("true", "1")
            for name, value in self._rows("META_DATA_EXPORT", "", "name value")
        )
        return bool(self._fields) and not asked and not any(data for (data,) in self._rows(_RANGES, "", "binaryData"))

    def processes_with_range(self, pattern: re.Pattern[str]) -> list[int]:
        rows = self._rows(_RANGES, "globalTid", "text textId", distinct=True)
        return sorted({thread >> 24 for thread, text, key in rows if pattern.fullmatch(self._text(text, key))})

    def processes_with_kernels(self) -> list[int]:
        return sorted(process >> 24 for (process,) in self._rows(KERNELS, "globalPid", distinct=True))

    def threads_named(self, prefix: str) -> set[int]:
        rows = self._rows("ThreadNames", "globalTid nameId")
        return {thread for thread, key in rows if self._text(None, key).startswith(prefix)}

    def launcher_variables(self) -> dict[str, int]:
        """Returns those variables of the profiled command that hold a number."""
        rows = self._rows("META_DATA_CAPTURE", "", "value", "name GLOB '*ENVIRONMENT_VARIABLE*'")
        matches = (re.fullmatch(r'(\w+)="?([0-9]{1,7})"?', str(text)) for (text,) in rows)
        return {found[1]: int(found[2]) for found in matches if found}

    def ranges(self, process: int) -> list[Range]:
        """Returns the NVTX ranges by start, each before those that it contains."""
        # The end of the recording closes the ranges that are still open.
        (cut_off,) = next(self._rows("ANALYSIS_DETAILS", "duration"), (-1,))
        rows = self._rows(
            _RANGES,
            "start end globalTid",
            "text textId jsonText jsonTextId binaryData",
            f"globalTid >> 24 = {process} AND end >= start AND end <> {cut_off}",
        )
        found = []
        for start, end, thread, text, key, as_json, json_key, binary in rows:
            name = self._text(text, key)
            payload = self._payload(self._text(as_json, json_key), binary) if name.startswith("nccl") else None
            found.append(Range(start, end, thread, name, payload))
        return sorted(found, key=lambda span: (span.start, -span.end))

    def calls(self, process: int) -> Iterator[Call]:
        rows = self._rows(
            _CALLS, "start end globalTid correlationId", "nameId eventClass", f"globalTid >> 24 = {process}"
        )
        return (
            Call(start, end, thread, self._strings.get(key, ""), correlation)
            for start, end, thread, correlation, key, kind in rows
            if kind != _BACKTRACE
        )

    def work(self, process: int) -> Iterator[Work]:
        for table in (KERNELS, COPIES, FILLS):
            rows = self._rows(
                table,
                "start end streamId",
                "correlationId deviceId demangledName shortName bytes copyKind gridX gridY gridZ",
                f"globalPid >> 24 = {process} AND end >= start",
            )
            for start, end, stream, correlation, device, long, short, size, kind, *grid in rows:
                name = "Memcpy PtoP" if kind == _PEER_TO_PEER else self._strings.get(long) or self._text(None, short)
                yield Work(
                    start,
                    end,
                    table,
                    name,
                    device or 0,
                    stream,
                    -1 if correlation is None else correlation,
                    size or 0,
                    tuple(extent or 0 for extent in grid),
                )

    def launched(self, process: int) -> list[tuple[Call, Work]]:
        """Returns the work whose launch was recorded, in the order of the launches."""
        work = list(self.work(process))
        needed = {task.correlation for task in work}
        calls = sorted((call for call in self.calls(process) if call.correlation in needed), reverse=True)
        first = {call.correlation: call for call in calls}
        return sorted((first[task.correlation], task) for task in work if task.correlation in first)

    def _text(self, text: object, key: object) -> str:
        return str(text) if text else self._strings.get(key, "")

    def _payload(self, as_json: str, binary: object) -> dict[str, int]:
        """An export has a payload as JSON, as bytes, or not at all."""
        if not as_json and isinstance(binary, bytes):
            schema, data = int.from_bytes(binary[8:16], "little"), binary[_PAYLOAD_HEADER:]
            if int.from_bytes(binary[16:24], "little") != len(data):
                return {}
            return {
                name: int.from_bytes(data[offset or 0 :][: _PAYLOAD_WIDTHS[kind]], "little")
                for of, kind, name, offset in self._fields
                if of == schema and kind in _PAYLOAD_WIDTHS
            }
        try:
            return {name: int(value) for name, value in json.loads(as_json).items() if str(value).isdecimal()}
        except (ValueError, AttributeError):
            return {}
