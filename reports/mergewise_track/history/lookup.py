# SPDX-License-Identifier: Apache-2.0
"""Resolves what a user typed to an entry, to cases or to a date of a history."""

import argparse
import difflib
import re
from datetime import datetime, timezone

from mergewise_report.lists import listed

from mergewise_track.cases import printable
from mergewise_track.errors import BadInput
from mergewise_track.history.records import History

_MIN_PREFIX_LENGTH = 6
HASH = re.compile(r"(?<![0-9a-z])g?([0-9a-f]{6,64})(?![0-9a-z])")  # `git describe` writes a g before it.


def _is_commit(given: str, label: str) -> bool:
    """Whether the label contains the given commit hash. Either may be abbreviated. A short number is not a hash."""
    if not re.fullmatch(r"[0-9a-f]{6,64}", given) or (given.isdigit() and len(given) < 40):
        return False
    return any(given.startswith(own) or own.startswith(given) for own in HASH.findall(label.lower()))


def entries_like(history: History, text: str) -> list[str]:
    """Returns the entries that match a name, a prefix or a commit hash.

    A label with several entries gives only its first, unless the text is the exact name of another.
    """
    given, entries = printable(text.strip()), history.entries
    if given in entries:
        return [given]
    found: dict[str, str] = {}
    for name, additions in entries.items():
        label = additions[0].label
        if (len(given) >= _MIN_PREFIX_LENGTH and label.startswith(given)) or _is_commit(given.lower(), label):
            found.setdefault(label, name)
    return list(found.values())


def entry(history: History, text: str) -> str:
    if len(found := entries_like(history, text)) != 1:
        fits = f" (it matches {listed(found)})" if found else ""
        raise BadInput(f"the history has no single entry '{text}'{fits}, expected a label of `mergewise history list`")
    return found[0]


def names_of(history: History) -> list[str]:
    return list(dict.fromkeys(series.name for series in history.series))


def family(history: History, text: str) -> list[str]:
    """Returns the case with this name, and the cases that extend it after a comma, such as "NAME, bytes_per_second"."""
    # `check` writes the machine after a name that several machines have.
    for given in (printable(text.strip()), printable(text.strip()).partition(" [")[0]):
        if found := [name for name in names_of(history) if f"{printable(name)}, ".startswith(f"{given}, ")]:
            return found
    return []


def no_case(history: History, text: str) -> BadInput:
    nearest = difflib.get_close_matches(text, names_of(history), cutoff=0)
    return BadInput(f"the history has no case '{text}'; the nearest are: {'; '.join(nearest) or 'none'}")


def label_words(history: History) -> dict[str, set[str]]:
    """Returns the words of the labels that `run` printed for each case, such as `bucket_cap_mb=5`."""
    words: dict[str, set[str]] = {name: set() for name in names_of(history)}
    for addition in history.additions:
        for index, details in addition.details.items():
            words[history.series[index].name].update(details.label.lower().split())
    return words


def has_words(text: str, name: str, label: set[str]) -> bool:
    """A value in a label counts only as a whole, so that a cap of 1 does not also choose the cap of 10."""
    known = label | {word.partition("=")[0] for word in label}
    return all(word in name.lower() or word in known for word in text.lower().split())


def cases(history: History, text: str, several: bool) -> list[str]:
    """Finds cases by name, or else by words of the name. Words may match two or more cases only if `several` is set."""
    if found := family(history, text):
        return found
    found = [name for name, label in label_words(history).items() if text.strip() and has_words(text, name, label)]
    if not found:
        raise no_case(history, text)
    if len(found) > 1 and not several:
        raise BadInput(f"'{text}' matches {len(found)} cases, such as {'; '.join(found[:3])}: give a whole name")
    return found


def timestamp(time: datetime) -> str:
    """Formats a time in UTC with a fixed width, so that the strings sort chronologically."""
    return time.astimezone(timezone.utc).isoformat(timespec="microseconds")


def now() -> str:
    return timestamp(datetime.now(timezone.utc))


def date(text: str) -> str:
    """Parses ISO 8601, git's %ci and %ct, or "now" into a timestamp. A time without an offset is in UTC."""
    text = text.strip()
    if text.lower() == "now":
        return now()
    try:
        if re.fullmatch(r"@?\d{9,10}", text):
            return timestamp(datetime.fromtimestamp(int(text.lstrip("@")), timezone.utc))
        # Python 3.10 takes only the forms that it writes itself.
        plain = re.sub(r"(:\d\d(?:\.\d+)?) ?([+-]\d\d):?(\d\d)$", r"\1\2:\3", re.sub(r" ?(Z|UTC)$", "+00:00", text))
        time = datetime.fromisoformat(plain)
        return timestamp(time if time.tzinfo else time.replace(tzinfo=timezone.utc))
    except (ValueError, OverflowError):
        raise argparse.ArgumentTypeError(
            f"'{printable(text)}' is not a date, expected one such as 2026-03-01 or 2026-03-01T14:30:00+01:00"
        ) from None
