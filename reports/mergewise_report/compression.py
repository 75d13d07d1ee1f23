# SPDX-License-Identifier: Apache-2.0
"""What compressing costs and saves: compressors against each other; defined in docs/methodology.md."""

from dataclasses import dataclass

from mergewise_report import metrics
from mergewise_report.results import Case
from mergewise_report.units import DASH, duration, join_words, longer_by, number, percent, plural, size

DENSE = "none"
ALONE = "wfbp"  # layer-wise: every tensor by itself
_NBSP = "\u00a0"


@dataclass(frozen=True)
class Bar:
    """The median iteration of a strategy with a compressor."""

    strategy: str
    case: object


@dataclass(frozen=True)
class Cluster:
    """The bars of one compressor."""

    compressor: str
    bars: tuple


@dataclass(frozen=True)
class Field:
    """The compressors of one (workload, ranks), dense gradients first where they were run."""

    title: str
    ranks: int | None
    cases: dict  # compressor -> its cases in the order of the file
    repeated: frozenset  # the indices of the cases whose plan an earlier row of their ranking has

    @property
    def strategies(self):
        """Those that were timed and could send more than dense gradients, layer-wise first."""
        names = dict.fromkeys(
            c.name for own in self.cases.values() for c in own
            if (c.compression or c.within_optimal) and metrics.is_timed(c)
        )
        return sorted(names, key=lambda name: name.partition(" ")[0] != ALONE)

    @property
    def clusters(self):
        shown = self.strategies
        found = []
        for compressor, cases in self.cases.items():
            timed = {c.name: c for c in cases if metrics.is_timed(c)}
            bars = tuple(Bar(name, timed[name]) for name in shown if name in timed)
            if bars:
                found.append(Cluster(compressor, bars))
        return found


def fields(result):
    """A field for each (workload, ranks) that was run with more than one compressor."""
    found = {}
    for cases in metrics.settings(result) if not result.simulated else []:
        first = cases[0]
        work = first.workload
        key = (work.title, work.batch, work.times, work.times_from, first.ranks)
        found.setdefault(key, {})[first.compressor] = cases
    made = []
    repeated = frozenset(row.case for ranking in result.verdict.rankings for row in ranking.rows if row.same_plan_as is not None)
    for (name, *_, ranks), cases in found.items():
        if len(cases) < 2:
            continue
        ordered = dict(sorted(cases.items(), key=lambda item: item[0] != DENSE))
        title = name + (", " + plural(ranks, "rank") if ranks is not None else "")
        made.append(Field(title, ranks, ordered, repeated))
    return made


def break_even(compression):
    """Gbit/s of the bus below which compressing pays: 8 (bytes saved) / (compress + decompress).

    None: never, since no bytes are saved, or unknown. Infinite where compressing takes no time.
    """
    saved = saved_bytes(compression)
    spent = spent_ns(compression)
    if saved is None or spent is None or saved <= 0:
        return None
    return 8 * saved / spent if spent > 0 else float("inf")


def saved_bytes(compression):
    """What a rank passes on less in an iteration, gathered copies counted."""
    if None in (compression.dense_sent_bytes, compression.planned_sent_bytes):
        return None
    return compression.dense_sent_bytes - compression.planned_sent_bytes


def excess(case: Case) -> float | None:
    """Bytes passed on / those of dense gradients - 1, where compressing makes them more; else None."""
    found = case.compression
    share = found and metrics.ratio(found.sent_bytes or found.planned_sent_bytes, found.dense_sent_bytes)
    return share - 1 if share and share > 1 else None


def spent_ns(compression):
    """Compressing and decompressing all groups of the plan, by the calibrated costs."""
    parts = (compression.planned_compress_ns, compression.planned_decompress_ns)
    # The hierarchical exchange encodes within its rounds, whose cost does not tell kernels from transfers.
    return None if None in parts or compression.host_sent_bytes is not None else sum(parts)


def most_ranks(compression, gathered):
    """The number of ranks at which gathered copies are as many bytes as a dense all-reduce: 2 D / W."""
    if not gathered or not compression.planned_bytes or compression.dense_bytes is None:
        return None
    return 2 * compression.dense_bytes / compression.planned_bytes


def merged_best(cases):
    """The fastest timed case that merges, or None."""
    timed = [c for c in cases if metrics.is_timed(c) and c.strategy != ALONE]
    return min(timed, key=lambda c: c.summary.median_ns, default=None)


def alone(cases):
    return next((c for c in cases if c.strategy == ALONE and metrics.is_timed(c)), None)


def lead(field):
    """What won, and what merging is worth to compressors."""
    timed = [c for own in field.cases.values() for c in own if metrics.is_timed(c)]
    if not timed:
        return "No case has a timing here.", ""
    best, *others = sorted(timed, key=lambda c: c.summary.median_ns)
    doubt = _doubt(best, others)
    text = f"{best.name} with {_worded(best.compressor)}"
    text = f"{text} has the lowest median, {doubt}" if doubt else f"{text} has the shortest step"
    return text + ".", _merging(field)


def _doubt(best: Case, others: list[Case]) -> str:
    """Why the case may not be called faster than the others; "" where it may."""
    verdicts = [metrics.compare(best, other) for other in others]
    if "unclear" in verdicts:
        return "from too few samples to call it fastest"
    if any(metrics.stored_verdict(best, other) == "inconclusive" for other in others):
        return "from times too noisy to call it fastest"
    if "same" in verdicts:
        return f"with no measurable difference from {plural(verdicts.count('same'), 'other')}"
    return "" if others else "with nothing to compare it with"


def _merging(field):
    """Which compressor gains most by merging, and which least."""
    gains = [
        (gain, name)
        for name, cases in field.cases.items()
        if name != DENSE and (gain := merging_gain(cases)) is not None
        and metrics.compare(alone(cases), merged_best(cases)) == "different"
    ]
    if not gains:
        return ""
    (most, first), (least, last) = max(gains), min(gains)
    text = f"Without bucketing, {first} takes {_longer(most)} with its best buckets"
    if len(gains) > 1:
        text += f". That is the largest measurable effect. The smallest is {last}'s, {percent(least, signed=True)}"
    return text + "."


def _longer(gain):
    return f"{percent(abs(gain))} {'longer' if gain >= 0 else 'less'} than"


def merging_gain(cases):
    """Layer-wise / best merged - 1, or None where one of them was not timed."""
    layer_wise, merged = alone(cases), merged_best(cases)
    if layer_wise is None or merged is None:
        return None
    return longer_by(layer_wise.summary.median_ns, merged.summary.median_ns)


def _worded(name):
    return "no compression" if name == DENSE else name


def _shown(field):
    """What the tables have a row of: (compressor, case, its compression), layer-wise and the fastest merged plan."""
    for name, cases in field.cases.items():
        for case in filter(None, (alone(cases), merged_best(cases))):
            if case.compression is not None:
                yield name, case, case.compression


@dataclass(frozen=True)
class CostRow:
    compressor: str
    strategy: str
    spent: str
    saved: str
    even: str
    most_ranks: str
    error: str
    worst: str


def cost_rows(field):
    """Compression against bytes, of the layer-wise plan and of the fastest merged one."""
    rows = []
    for name, case, found in _shown(field):
        gathered = bool(case.plan) and "all_gather" in case.plan.collectives
        most = most_ranks(found, gathered)
        rows.append(
            CostRow(
                compressor=name,
                strategy=case.name,
                spent=duration(spent_ns(found)),
                saved=_saved(found),
                even=_even(found),
                most_ranks=DASH if most is None else number(most, 3, 0),
                error=_error(found.error),
                worst=_error(found.worst_error),
            )
        )
    return rows


def _error(share):
    return DASH if share is None else f"{share:.2g}"


def _saved(found):
    saved = saved_bytes(found)
    if saved is None:
        return DASH
    if saved < 0:
        return f"none, {size(-saved)} more"
    return size(saved) if saved > 0 else "none"


def _even(found):
    even = break_even(found)
    if even is None:
        return DASH if saved_bytes(found) is None or spent_ns(found) is None else "never"
    return "any" if even == float("inf") else number(even) + _NBSP + "Gbit/s"


@dataclass(frozen=True)
class WireRow:
    compressor: str
    strategy: str
    groups: str
    planned: str
    real: str
    planned_sent: str
    sent: str
    of_dense: str
    memory: str
    odd: str


def wire_rows(field):
    """Bytes of a rank and an iteration: theory and reality, messages and all that passes by."""
    rows = []
    for name, case, found in _shown(field):
        share = metrics.ratio(found.sent_bytes or found.planned_sent_bytes, found.dense_sent_bytes)
        odd = [(found.nans, "NaN"), (found.infinities, "infinite")]
        between = "" if found.host_sent_bytes is None else f" ({size(found.host_sent_bytes)} leave a host)"
        rows.append(
            WireRow(
                compressor=name,
                strategy=case.name,
                groups=DASH if case.plan is None else f"{len(case.plan.groups):,}",
                planned=size(found.planned_bytes),
                real=size(found.message_bytes),
                planned_sent=size(found.planned_sent_bytes),
                sent=size(found.sent_bytes) + between,
                of_dense=percent(share),
                memory=size(found.memory_bytes),
                odd=join_words(f"{count:,} {what}" for count, what in odd if count) or (DASH if case.topology else "none"),
            )
        )
    return rows
