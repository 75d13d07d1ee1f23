# SPDX-License-Identifier: Apache-2.0
"""Reads an input file in chunks, so that a long log needs little memory. Only JSON documents are held whole."""

import codecs
import io
import json
import re
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import islice
from pathlib import Path
from typing import IO

from mergewise_report.document import MAX_BYTES

from mergewise_track.readers import nccl_log

CHUNK_BYTES = 1 << 20
# Matches the start of HTML, XML and trace files, which Mergewise and profilers write next to results.
_NOT_A_RESULT = re.compile(rb'\s*(<[!?]|\{\s*"(displayTimeUnit|traceEvents)")')
_OBJECT = re.compile(r'^[ \t]*(\{)\s*("|\Z)', re.MULTILINE)


def _may_continue(error: json.JSONDecodeError) -> bool:
    return error.doc.find("\n", error.pos) < 0


class Content:
    """The text of a file, which can be iterated repeatedly. A chunk ends with a line, unless that is longer than it."""

    def __init__(self, stream: IO[bytes], encoding: str) -> None:
        self._stream, self._encoding, self._size = stream, encoding, stream.seek(0, io.SEEK_END)
        if self._size > MAX_BYTES:
            raise ValueError("it is larger than 1 GiB, the most that is read; split it")
        self.head = next(iter(self), "")

    def __iter__(self) -> Iterator[str]:
        decoder, rest = codecs.getincrementaldecoder(self._encoding)("replace"), ""
        for offset in range(0, self._size, CHUNK_BYTES):
            self._stream.seek(offset)
            is_last = offset + CHUNK_BYTES >= self._size
            text = rest + decoder.decode(self._stream.read(CHUNK_BYTES), is_last)
            end = len(text) if is_last else text.rfind("\n") + 1 or len(text)
            rest = text[end:]
            yield text[:end]

    def json_bytes(self) -> bytes:
        """Returns the whole file in UTF-8, or b"" if its start shows that it is not a single JSON object."""
        if self._size > CHUNK_BYTES:
            if not self.head.lstrip().startswith("{"):
                return b""
            try:
                json.loads(self.head)
            except json.JSONDecodeError as error:
                if not _may_continue(error):
                    return b""
        if self._encoding != "utf-8":
            return "".join(self).encode()
        self._stream.seek(0)
        return self._stream.read(self._size)

    def _objects(self) -> Iterator[dict[str, object]]:
        chunks, decoder, lines_before, end = iter(self), json.JSONDecoder(), 0, 0
        while text := next(chunks, ""):
            while "{" in text and (found := _OBJECT.search(text, end)):
                try:
                    document, end = decoder.raw_decode(text, found.start(1))
                except json.JSONDecodeError as error:
                    # Each attempt takes four times the text, so that a long document is parsed only a few times.
                    count = 1 + 3 * (len(text) - found.start()) // CHUNK_BYTES
                    if not _may_continue(error) or not (more := "".join(islice(chunks, count))):
                        error.lineno += lines_before
                        raise
                    lines_before += text.count("\n", 0, found.start())
                    text, end = text[found.start() :] + more, 0
                else:
                    yield document
            lines_before += text.count("\n")
            end = 0 if text.endswith("\n") else 1  # The rest of a long line must not pass for the start of one.

    def document(self) -> dict[str, object]:
        """Returns the JSON result in a program's output, which may have other lines around it, or else {}."""
        results = (one for one in self._objects() if one.keys() & {"schema", "benchmarks", "results", "nccl_version"})
        first = next(results, {})
        if others := sum(1 for _ in results):
            raise ValueError(f"it holds {1 + others} results, expected one; write each to a file of its own")
        return first


@contextmanager
def content_of(file: Path) -> Iterator[Content]:
    """Opens a file or a pipe. One that certainly has no cases reads as empty. Raises ValueError if it is too large."""
    with file.open("rb") as stream:
        block = stream.read(4096)
        encoding = json.detect_encoding(block)
        start = block.decode(encoding, "ignore")
        # A log on a network file system can have a gap of zeros.
        if ("\0" in start and not nccl_log.is_log(start)) or _NOT_A_RESULT.match(block):
            yield Content(io.BytesIO(), encoding)
        elif file.is_file() and file.stat().st_size:
            yield Content(stream, encoding)
        else:
            with tempfile.SpooledTemporaryFile(16 * CHUNK_BYTES) as copy:
                while copy.write(block) and copy.tell() <= MAX_BYTES:
                    block = stream.read(CHUNK_BYTES)
                copy.flush()
                yield Content(copy, encoding)
