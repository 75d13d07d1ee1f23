# SPDX-License-Identifier: Apache-2.0
"""What simulated numbers say, as sentences and table rows. Plain text, escaped by the page."""

from collections import Counter
from dataclasses import dataclass

from mergewise_report import fields
from mergewise_report.lists import listed
from mergewise_report.prediction_error import FEWEST_FOR_QUANTILES
from mergewise_report.units import DASH, change_text, join_words, percent, plural, shorten


def origin(result, found):
    """(what, where from) of the model times: layer times, networks, collectives."""
    cases = result.cases
    facts = []
    times = dict.fromkeys(c.workload.times_from for c in cases if c.workload.times_from)
    if times:
        of_each = len(times) > 2
        facts.append(("layer times", "given below with each model" if of_each else _names(times)))
    accelerators = dict.fromkeys(c.accelerator for c in cases if c.accelerator)
    if accelerators:
        facts.append(("accelerators" if len(accelerators) > 1 else "accelerator", _names(accelerators)))
    clusters = dict.fromkeys(c.cluster for c in cases if c.cluster)
    if clusters:
        facts.append(("clusters" if len(clusters) > 1 else "cluster", _names(clusters)))
    rates = sorted({c.gbps for c in cases if c.gbps and not c.one_node})
    if rates:
        # A cluster of measured curves has no nominal bandwidth.
        with_rate = dict.fromkeys(c.cluster for c in cases if c.gbps and c.cluster)
        which = f" ({_names(with_rate)})" if 0 < len(with_rate) < len(clusters) else ""
        facts.append(("network", f"{_range(rates)} Gbit/s{which}"))
    ranks = sorted({r for one in found for r in one.ranks})
    if ranks:
        facts.append(("ranks", _range(ranks)))
    facts.append(("collectives",
                  "the cluster's formulas, fitted lines or measured points (docs/advice.md)"))
    if topologies := Counter(c.topology for c in cases if c.topology):
        said = join_words(f"{name} in {plural(count, 'case')}" for name, count in sorted(topologies.items()))
        facts.append(("exchange of int8 and int4", said))
    return facts


def _names(names):
    return listed([shorten(name, 100) for name in names], 6, " and ")


def _range(values):
    few = ", ".join(f"{v:g}" for v in values)
    return few if len(values) <= 4 else f"{values[0]:g} to {values[-1]:g}"


def band(errors):
    """How far the curves may be from a measurement; said also where nobody knows."""
    if errors is None:
        return (
            "The error of these predictions is not known: "
            "give measured results with --measured to draw error bands."
        )
    bands = [errors.over_all, *errors.by_strategy.values()]
    over_all = errors.over_all
    quantiles = all(b.count >= FEWEST_FOR_QUANTILES for b in bands)
    text = (
        "The bands are the prediction errors of "
        f"{plural(over_all.count, 'measured case')}: "
        f"{'the 10 % to 90 % quantiles' if quantiles else 'quantiles, or the full range of fewer than 10'}. "
        f"Overall, predicted / measured − 1 lies between {percent(over_all.low, True)} "
        f"and {percent(over_all.high, True)}."
    )
    if errors.by_strategy:
        text += f" For {join_words(sorted(errors.by_strategy))}, only that strategy's own errors are used."
    text += " A band misses its line if the predictions were all too short, or all too long."
    if errors.ranks:
        text += f" Measured on {_range(errors.ranks)} ranks; for other numbers the band is a guess."
    if errors.machine_bound:
        text += f" {plural(errors.machine_bound, 'machine-bound case')} left out."
    if errors.emulated:
        how = "All" if errors.emulated == over_all.count else f"{errors.emulated:,}"
        text += f" {how} ran over an emulated link, so they only compare the model with itself."
    return text


def outcome(one, errors=None):
    """What follows a field's headline: who leads in how many jobs, and how sure that is."""
    compressor = one.compressors[0]
    cells = list(one.of(compressor))
    ranked = fields.standings(one, compressor)
    if not cells or not ranked:
        return ""
    said = _alone(ranked, cells) if len(ranked) > 1 else []
    said += _within_error(one, cells, errors)
    if any(cell.too_large for cell in one.cells.values()):
        said.append("These figures include cases that do not fit into the GPU's memory.")
    return " ".join(said)


def _alone(ranked, cells):
    alone = [s for s in ranked if s.alone]
    if not alone:
        return ["No strategy is 1 % faster than all others in any job."]
    text = join_words(f"{s.name} in {s.alone}" for s in alone)
    return [f"One strategy is at least 1 % faster than all others: {text} of {len(cells):,} jobs."]


def _within_error(one, cells, errors):
    """Leads that a wrong prediction could turn round."""
    if errors is None:
        return []
    doubtful = leads = 0
    for _, _, cell in cells:
        if len(cell.leaders) != 1 or not cell.runner_up:
            continue
        leads += 1
        _, slowest = errors.of(one.strategies[cell.leaders[0]]).around(cell.best_ns)
        runner = cell.times[cell.runner_up]
        fastest, _ = errors.of(one.strategies[cell.runner_up]).around(runner)
        doubtful += slowest > fastest
    if not leads:
        return []
    if not doubtful:
        return [f"None of {plural(leads, 'lead')} is smaller than the prediction error."]
    return [
        f"Of {plural(leads, 'lead')}, {doubtful} {'is' if doubtful == 1 else 'are'} smaller than "
        "the prediction error and may turn out the other way."
    ]


def error_rows(errors, strategies):
    """(strategies, least, largest, from how many cases, of what) of the bands carried over."""
    if errors is None:
        return []
    own = [(name, errors.of(name), "its own") for name in strategies if name in errors.by_strategy]
    rest = "all strategies" if not own else "all others"
    if len(own) < len(strategies):
        own.append((rest, errors.over_all, "all strategies together"))
    return [
        (name, percent(b.low, True), percent(b.high, True), f"{b.count:,}", whose)
        for name, b, whose in own
    ]


def skipped(result, most=12):
    """(how many cases, of whom, why) of the cases without a time, by reason; the most first."""
    found = {}
    for case in result.cases:
        if case.status not in ("ok", "partial"):
            found.setdefault(case.reason or "no reason given", []).append(case.name)
    ranked = sorted(found.items(), key=lambda item: -len(item[1]))
    rows = [
        (plural(len(whose), "case"), join_words(dict.fromkeys(whose)), why)
        for why, whose in ranked[:most]
    ]
    rest = sum(len(whose) for _, whose in ranked[most:])
    if rest:
        rows.append((plural(rest, "case"), "others", "for other reasons"))
    return rows


@dataclass(frozen=True)
class StandingRow:
    name: str
    alone: str
    shared: str
    best: str  # This and the next two are changes against DDP's default.
    median: str
    worst: str


def standings(one, compressor):
    return [
        StandingRow(s.name, f"{s.alone:,}", f"{s.shared:,}", _placed(s.changes[:1]),
                    change_text(s.median_change) if s.changes else DASH, _placed(s.changes[-1:]))
        for s in fields.standings(one, compressor)
    ]


def _placed(changes):
    return next((f"{change_text(change.value)} ({change.place})" for change in changes), DASH)
