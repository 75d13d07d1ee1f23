# SPDX-License-Identifier: Apache-2.0
"""The file: a Mergewise user model as YAML. Scalars are JSON, which YAML is a superset of."""

import json
import re

from mergewise_export.errors import UsageError
from mergewise_export.unused import with_unused

_PLAIN = re.compile(r"[A-Za-z_][A-Za-z0-9_]*(\.[A-Za-z0-9_]+)*")
_WORDS = {"null", "true", "false", "yes", "no", "on", "off", "y", "n"}


def check_name(name: str, what: str) -> None:
    """Refuses what the program would refuse to read. A changed name would not be found in training."""
    if re.search(r"[\x00-\x1f\x7f\ud800-\udfff]", name):
        raise UsageError(f"{what} {name!r} has characters that are no text, expected a printable name: rename it")


def to_yaml(name, batch, source, times, shapes, grad_dtype="fp32", registered=None, finds_unused=False, unused=()):
    """`shapes` has the shape of every tensor in times.order and `unused`, and `registered` its place in
    model.parameters(). `unused` needs `registered`."""
    lines = [
        "schema: mergewise/model/1",
        f"name: {scalar(name)}",
        f"batch: {batch}",
        "times: measured",
        f"source: {json.dumps(source, ensure_ascii=False)}",
        f"forward_ns: {times.forward_ns}",
        # fp32 is the file's default.
        *([] if grad_dtype == "fp32" else [f"grad_dtype: {grad_dtype}"]),
        *(["find_unused_parameters: true"] if finds_unused else []),
        "tensors:  # in ready order",
    ]
    backward_ns = dict(zip(times.order, times.backward))
    forward_ns = dict(zip(times.order, times.forward or ()))
    for tensor in with_unused(times.order, list(registered or ()), unused):
        shape = ", ".join(str(size) for size in shapes[tensor])
        layer = tensor.rpartition(".")[0] or tensor
        forward = "" if times.forward is None else f", forward_ns: {forward_ns.get(tensor, 0)}"
        place = f", registered: {registered[tensor]}" if registered else ""
        mark = "" if tensor in backward_ns else ", unused: true"
        lines.append(
            f"  - {{name: {scalar(tensor)}, shape: [{shape}], layer: {scalar(layer)}, "
            f"backward_ns: {backward_ns.get(tensor, 0)}{forward}{place}{mark}}}"
        )
    return "\n".join(lines) + "\n"


def scalar(text):
    """A word as it is where no reader could take it for something else, else quoted."""
    if _PLAIN.fullmatch(text) and text.lower() not in _WORDS:
        return text
    return json.dumps(text, ensure_ascii=False)
