# SPDX-License-Identifier: Apache-2.0
"""Lets a user name DDP's cap as `run` prints it, while the name of a case keeps the option that its config set."""

from mergewise_report.options import MEBIBYTE, short_mebibytes
from mergewise_report.rows import typed

from mergewise_track.cases import Fields

NAME = "bucket_cap_mb"


def _as_typed(mebibytes: str) -> str:
    """A result has each cap of a list rounded to whole bytes, which turns 0.3 into 0.29999."""
    try:
        return typed(short_mebibytes(round(float(mebibytes) * MEBIBYTE)) or mebibytes)
    except (ValueError, OverflowError):
        return mebibytes


def respell(fields: Fields) -> None:
    """Replaces the options that set the caps of a case of `ddp` with PyTorch's argument."""
    if fields.get("strategy") != "ddp":
        return
    cap = fields.get("cap_bytes", "")
    if "caps" in fields:
        fields[NAME] = ",".join(map(_as_typed, fields.pop("caps").split(",")))
    elif cap.isdecimal() and (size := short_mebibytes(int(cap))) is not None:
        fields[NAME] = typed(size)
        del fields["cap_bytes"]
        if fields.get("first_cap_bytes") in ("auto", cap):
            del fields["first_cap_bytes"]
