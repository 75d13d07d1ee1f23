# SPDX-License-Identifier: Apache-2.0
"""Logs are read in chunks, whose size changes no result and bounds the memory."""

import os
import tracemalloc
from pathlib import Path

import pytest
from mergewise_track.errors import BadInput
from mergewise_track.readers import content, log_lines
from mergewise_track.readers.files import read_side
from samples import google, hyperfine, nccl_json, nccl_table, result

FILLERS = {
    "nccl": "n01:7:7 [0] NCCL INFO AllReduce: " + "é " * 200 + "\n",
    "one line": "." * 400,
    "progress": "." * 400 + "\r",
    "json lines": '{"loss": "' + "." * 400 + '"}\n',
}


def values(text, encoding="utf-8"):
    Path("log").write_bytes(text.encode(encoding))
    return [(one.fields, one.value) for one in read_side(Path("log"))]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_the_size_of_a_chunk_changes_nothing(monkeypatch, encoding):
    texts = [nccl_table().replace("\n", "\r\n"), nccl_json(), result({"é": 1}), "é\n" * 99 + google() + "\nend"]
    expected = [values(text) for text in texts]
    for size in range(201, 300, 7):
        monkeypatch.setattr(content, "CHUNK_BYTES", size)
        assert [values(text, encoding) for text in texts] == expected
        with pytest.raises(BadInput, match="log:402:1: the JSON"):
            values("a\n" * 400 + '{"results":\n?\n', encoding)


def test_lines_continue_across_chunks():
    text = "ab\r\n\r\rcd\n\nef"
    assert list(log_lines.lines_of(list(text))) == list(enumerate(text.splitlines(), 1))


@pytest.mark.parametrize("filler", FILLERS)
@pytest.mark.parametrize("make", [nccl_table, hyperfine])
def test_a_long_log_is_never_in_memory(monkeypatch, make, filler):
    expected = values(make())
    monkeypatch.setattr(content, "CHUNK_BYTES", 1 << 13)
    Path("log").write_text(FILLERS[filler] * 1500 + "\n" + make())
    tracemalloc.start()
    try:
        found = read_side(Path("log"))
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert [(one.fields, one.value) for one in found] == expected and peak < Path("log").stat().st_size / 2


def test_a_pipe_is_read_like_a_file():
    reading, writing = os.pipe()
    with open(reading), open(writing, "w") as stream:
        stream.write(nccl_table())
        stream.close()
        assert [(one.fields, one.value) for one in read_side(Path(f"/dev/fd/{reading}"))] == values(nccl_table())
