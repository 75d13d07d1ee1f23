# SPDX-License-Identifier: Apache-2.0
"""Removes what launchers and CI systems add to a log: colors, tags, prefixes and the interleaving of outputs."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator

Line = tuple[int, str]  # With its number in the file.

_LONGEST = 4000
_COLOR = re.compile(r"\x1b\[[\d;]*[mK]")
_CTIME = r"[A-Z][a-z]{2} [A-Z][a-z]{2} +\d\d? \d\d:\d\d:\d\d \d{4}"
# Open MPI tags each piece of output that it forwards, also in the middle of a line.
_TAG = re.compile(rf"(?:\[?{_CTIME}\]?)?((?:\[[^][]{{1,200}}\]){{0,3}}<std(?:out|err|diag)>:)")
_TIME = re.compile(rf"{_CTIME}|(?:\d{{4}}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d)?")
_DEATH = re.compile(
    r"(?:mpirun|mpiexec|prterun) (?:detected that one or more|noticed that process|was unable to)"
    r"|srun: error: .*(?:tasks? \d|Unable to)|slurmstepd.*error: \*\*\* (?:JOB|STEP) |BAD TERMINATION OF ONE OF YOUR"
    r"|Segmentation fault|error while loading shared libraries|\(core dumped\)|terminate called |PBS: job killed"
    r"|(?:^|: line \d+: +\d+ )(?:Killed|Aborted|Bus error|Illegal instruction)(?=  |\r?$)|Detected \d+ oom.kill"
    # Job scripts often complain of other commands, such as `module`, and then run well.
    r"|_perf(?:_mpi)?: (?:command not found|not found|No such file|Permission denied)",
    re.MULTILINE,
)


def _plain_lines(chunks: Iterable[str]) -> Iterator[str]:
    rest = ""
    for chunk in chunks:
        text = rest + _COLOR.sub("", chunk).replace("\0", "")
        lines, rest = text.splitlines(), ""
        if lines and not text.endswith("\n"):
            last = lines.pop()
            rest = last[:_LONGEST] + ("" if last.endswith(text[-1]) else text[-1])
        yield from lines
    yield from rest.splitlines()


def lines_of(chunks: Iterable[str]) -> Iterator[Line]:
    """Yields the numbered lines without colors. A line that Open MPI split into tagged pieces is joined again."""
    begun: dict[str, str] = {}
    number = 0
    for number, raw in enumerate(_plain_lines(chunks), 1):
        line = raw[:_LONGEST]
        if line.count("<std") < 2 and not begun:
            yield number, line
            continue
        before, *parts = _TAG.split(line)
        for tag, piece in zip(parts[::2], parts[1::2], strict=True):
            begun[tag] = begun.get(tag, "")[:_LONGEST] + piece
        yield number, before + (parts[-2] + begun.pop(parts[-2]) if parts else "")
    yield from ((number, tag + piece) for tag, piece in begun.items())


def with_senders(chunks: Iterable[str], head: re.Pattern[str], word: str) -> Iterator[tuple[str, Line]]:
    """Yields each line with its sender, which separates the outputs of concurrent programs, as under pdsh.

    Each program prints `head` once, which contains `word`. The text before it is the prefix that identifies the
    program's other lines. `chunks` is iterated up to three times.
    """
    senders = {
        _TIME.sub("", line[: found.start()])
        for _, line in lines_of(chunks)
        if word in line and (found := head.search(line))
    }
    known = re.compile("|".join(re.escape(sender) for sender in sorted(senders, key=len, reverse=True)))
    counts: Counter[str] = Counter()
    if len(senders) > 1:
        counts.update(found[0] for _, line in lines_of(chunks) if (found := known.match(_TIME.sub("", line))))
    # A prefix that changes from line to line is a counter or a clock.
    are_concurrent = min((counts[sender] for sender in senders), default=0) >= 3
    current = next(iter(counts), "")
    for number, line in lines_of(chunks):
        if are_concurrent and (found := known.match(_TIME.sub("", line))):
            current = found[0]
        yield current, (number, line)


def prefix_like(example: str) -> re.Pattern[str]:
    """Returns a pattern for an optional line prefix like `example`, in which times and numbers may differ."""

    def widened(found: re.Match[str]) -> str:
        return r"\d+" if found[0].isdigit() else r"\s*" if found[0].isspace() else re.escape(found[0])

    parts = [re.sub(r"\d+|\s+|.", widened, part) for part in _TIME.split(example.strip())]
    return re.compile(rf"(?:\s*{f'(?:{_TIME.pattern})'.join(parts)})?")


def launcher_error(text: str) -> str:
    """Returns the first line in which a launcher or a shell reports that its program died, or ""."""
    found = _DEATH.search(text)
    if not found:
        return ""
    begin = max(text.rfind("\n", 0, found.start()) + 1, found.start() - 100)
    return text[begin : found.end() + 200].partition("\n")[0].strip()
