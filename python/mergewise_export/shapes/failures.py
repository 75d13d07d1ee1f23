# SPDX-License-Identifier: Apache-2.0
"""Turns a failure of the user's model into one sentence with its place."""

from __future__ import annotations

import contextlib
import os
import re
import traceback
from collections.abc import Iterator

import torch

from mergewise_export.errors import ExportError, UsageError, describe, told_as
from mergewise_export.shapes.fake import NeedsValuesError

ON_REAL_TENSORS = "record it on real tensors with `mergewise export --shapes --device cpu`"
_NOT_THE_MODEL = (os.path.dirname(torch.__file__) + os.sep, os.path.dirname(__file__) + os.sep, contextlib.__file__)
# PyTorch has no types for these errors.
_ABOUT_FAKES = re.compile(r"FakeTensor|[mM]eta (tensor|device|kernel)|tensor subclasses|UnsupportedOperator|fake impl")


class NeedsRealTensorsError(UsageError):
    """The model might be recorded with real weights."""


def _place(error: BaseException) -> str:
    frames = [one for one in traceback.extract_tb(error.__traceback__) if not one.filename.startswith(_NOT_THE_MODEL)]
    frames = [one for one in frames if os.path.dirname(one.filename) != os.path.dirname(os.path.dirname(__file__))]
    return f" at {frames[-1].filename}:{frames[-1].lineno}" if frames else ""


@contextlib.contextmanager
def explained(kind: type[ExportError], what: str) -> Iterator[None]:
    with told_as(kind, what):
        try:
            yield
        except ExportError as error:
            if not isinstance(error.__cause__, NeedsValuesError):
                raise
            raise _needs_values(what, error.__cause__) from error
        except Exception as error:
            if isinstance(error, NeedsValuesError) or _ABOUT_FAKES.search(describe(error)):
                raise _needs_values(what, error) from error
            raise kind(f"{what} failed{_place(error)}: {describe(error)}") from error


def _needs_values(what: str, error: BaseException) -> UsageError:
    return NeedsRealTensorsError(
        f"{what} depends on a tensor's values{_place(error)}, which fake tensors lack: {ON_REAL_TENSORS}"
    )
