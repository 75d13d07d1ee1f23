# SPDX-License-Identifier: Apache-2.0
"""A JSON document read with the path of every value at hand, so that an error can name it."""

import json
import math
import os
import re
from functools import partial
from pathlib import Path

from mergewise_report import limits

# What neither XML nor a page can show: control characters and lone surrogates.
_UNPRINTABLE = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\ud800-\udfff\ufffe\uffff]")
_STRING_OR_CONSTANT = re.compile(r'"(?:[^"\\]|\\.)*"|NaN|-?Infinity')
MAX_BYTES = 1 << 30
_REMEDY = "correct it or make the file again"


class ResultError(Exception):
    """A result file that cannot be used; the message is one sentence for the user."""


def _clean(value):
    if isinstance(value, str):
        return _UNPRINTABLE.sub("\ufffd", value)
    if isinstance(value, list):
        return [_clean(item) for item in value]
    if isinstance(value, dict):
        return {_clean(key): _clean(item) for key, item in value.items()}
    return value


def _refuse_constant(text, name):
    # The parser does not say where it is: at the first constant outside a string.
    place = next(found.start() for found in _STRING_OR_CONSTANT.finditer(text) if found[0] == name)
    raise json.JSONDecodeError(f"it contains {name}, which JSON does not have; use null", text, place)


def _content(path: str | Path) -> bytearray:
    """A pipe has no size, so it is read only up to the limit."""
    with open(path, "rb") as file:
        content, size = bytearray(), os.fstat(file.fileno()).st_size
        while size <= MAX_BYTES and (chunk := file.read(1 << 24)):
            content += chunk
            size = len(content)
    if size > MAX_BYTES:
        raise ResultError(f"{path}: is larger than 1 GiB, the most that is read; split the run that made it")
    return content


def read(path: str | Path) -> "Node":
    """The document in a file. Throws ResultError when it is unreadable or not JSON."""
    try:
        content = _content(path)
        text = content.decode(json.detect_encoding(content))
    except OSError as error:
        raise ResultError(f"{path}: cannot be read: {error.strerror or error}") from None
    except UnicodeDecodeError:
        raise ResultError(f"{path}: is not valid JSON: it is not UTF-8 text") from None
    return parse(text, str(path))


def parse(text, file):
    """The document in `text` as a Node. Throws ResultError when it is not JSON."""
    try:
        return Node(_clean(json.loads(text, parse_constant=partial(_refuse_constant, text))), "", file)
    except RecursionError:
        raise ResultError(f"{file}: is nested too deeply to be a result") from None
    except json.JSONDecodeError as error:
        raise ResultError(
            f"{file}:{error.lineno}:{error.colno}: is not valid JSON: {error.msg}"
        ) from None
    except ValueError as error:
        raise ResultError(f"{file}: is not valid JSON: {error}") from None


def _kind(value):
    if value is None:
        return "null"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, (int, float)):
        return f"the number {value}"
    if isinstance(value, str):
        return f"the text {json.dumps(value[:40], ensure_ascii=False)}"
    return "a list" if isinstance(value, list) else "an object"


class Node:
    """One value of the document with its path (`cases[3].summary.median_ns`)."""

    def __init__(self, value, path, file):
        self.value = value
        self.path = path
        self.file = file

    def fail(self, message):
        where = f"{self.file}: {self.path or 'the document'}"
        raise ResultError(f"{where} {message}")

    def _must_be(self, expected):
        self.fail(f"must be {expected}, but is {_kind(self.value)}")

    def __getitem__(self, key):
        """A required member; it may be null."""
        if not isinstance(self.value, dict):
            self._must_be("an object")
        path = f"{self.path}.{key}" if self.path else key
        if key not in self.value:
            Node(None, path, self.file).fail("is missing; every result of this schema has it")
        return Node(self.value[key], path, self.file)

    def get(self, key):
        """A member that may also be missing, which counts as null."""
        if isinstance(self.value, dict) and key not in self.value:
            return Node(None, f"{self.path}.{key}" if self.path else key, self.file)
        return self[key]

    def is_null(self):
        return self.value is None

    def items(self):
        """The elements of a list; null counts as empty."""
        if self.value is None:
            return []
        if not isinstance(self.value, list):
            self._must_be("a list")
        return [Node(v, f"{self.path}[{i}]", self.file) for i, v in enumerate(self.value)]

    def members(self):
        """The members of an object as (key, Node); null counts as empty."""
        if self.value is None:
            return []
        if not isinstance(self.value, dict):
            self._must_be("an object")
        return [(k, Node(v, f"{self.path}.{k}", self.file)) for k, v in self.value.items()]

    def number(self):
        """A number within reason, or None for null."""
        if self.value is None:
            return None
        if isinstance(self.value, bool) or not isinstance(self.value, (int, float)):
            self._must_be("a number or null")
        try:
            finite = math.isfinite(self.value)
        except OverflowError:
            finite = False
        if not finite:
            self.fail(f"is too large a number; {_REMEDY}")
        if expected := limits.expectation(self.path, self.value):
            self.fail(f"is {self.value:g}, expected {expected}; {_REMEDY}")
        return self.value

    def as_given(self) -> dict:
        """An object of any form, whose numbers are small enough to be shown; null counts as empty."""
        members = self.members()
        left = [node for _, node in members]
        while left:
            node = left.pop()
            if isinstance(node.value, dict):
                left += [member for _, member in node.members()]
            elif isinstance(node.value, list):
                left += node.items()
            elif isinstance(node.value, (int, float)) and abs(node.value) > limits.MAX_UNITLESS:
                node.fail(f"is too large a number, expected at most {limits.MAX_UNITLESS:g}; {_REMEDY}")
        return {key: node.value for key, node in members}

    def whole(self):
        """A whole number, or None for null."""
        value = self.number()
        if value is not None and value != int(value):
            self._must_be("a whole number or null")
        return None if value is None else int(value)

    def index(self, count: int, of: str) -> int:
        """An index into a list of `count` elements, which an error calls `of`."""
        if self.whole() not in range(count):
            self.fail(f"is {self.value}, expected the index of one of the {count} {of}")
        return int(self.value)

    def text(self, default=""):
        if self.value is None:
            return default
        if not isinstance(self.value, str):
            self._must_be("a text or null")
        return self.value

    def required_text(self):
        if not isinstance(self.value, str) or not self.value:
            self._must_be("a text that is not empty")
        return self.value

    def flag(self):
        """true or false; null counts as false."""
        if self.value is not None and not isinstance(self.value, bool):
            self._must_be("true or false")
        return bool(self.value)
