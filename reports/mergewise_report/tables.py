# SPDX-License-Identifier: Apache-2.0
"""The page's tables and lists as ready texts: ranking, plans, fit, environment."""

import re
from dataclasses import dataclass

from mergewise_report import metrics, words
from mergewise_report.rows import slowdown_remark
from mergewise_report.units import (
    DASH,
    duration,
    in_unit,
    number,
    percent,
    plural,
    shorten,
    size,
    time_unit,
)

_CAPS = ("cap_bytes", "first_cap_bytes", "caps")


@dataclass(frozen=True)
class RankingRow:
    name: str
    options: str
    notes: list
    groups: str
    median: str
    interval: str
    cost: str
    hidden: str
    hidden_range: str
    predicted: str
    error: str
    error_is_large: bool
    gap: str
    verified: str
    verified_ok: bool
    fits: bool


def unit_of(section):
    """One unit for the section's tables: that of its fastest case."""
    times = [metrics.time_of(r.case, section.simulated) for r in section.timed]
    return time_unit(min(times, default=0))


def ranking(section, unit):
    common = words.common_flags(section)
    return [_ranking_row(row, unit, common, section) for row in section.rows]


def _ranking_row(row, unit, common, section):
    case, simulated = row.case, section.simulated
    summary = case.summary if metrics.is_timed(case) else None
    known = metrics.has_interval(summary)
    error = case.prediction_error if summary else None
    # The name has the swept options, and DDP's caps as PyTorch calls them.
    named = {*case.row.swept, *_CAPS * (case.is_default or "bucket_cap_mb" in case.row.swept)}
    options = {k: v for k, v in case.options.items() if (k, v) != ("unit", "tensor") and k not in named}
    return RankingRow(
        name=row.name,
        options=metrics.options_text(options),
        notes=words.notes(row, simulated, common),
        groups=" to ".join(dict.fromkeys(f"{pick(case.row.buckets):,}" for pick in (min, max))) if case.row.buckets else DASH,
        median=in_unit(summary.median_ns if summary else None, unit),
        interval=_interval(summary, unit) if known else DASH,
        cost=in_unit(_cost(case, summary, simulated), unit),
        hidden=percent(case.row.hidden) + case.row.hidden_mark + slowdown_remark(case.row.hidden, case.row),
        hidden_range=case.row.hidden_range,
        predicted=in_unit(case.predicted_ns, unit),
        error=percent(error, signed=True),
        error_is_large=error is not None and abs(error) > metrics.PREDICTION_BAND,
        gap=percent(case.gap, signed=True),
        verified="yes" if case.verified else ("no" if case.status == "failed" else DASH),
        verified_ok=case.verified or case.status != "failed",
        fits=case.fits,
    )


def _cost(case, summary, simulated):
    """What communication costs: as measured, or in a simulation as predicted."""
    if simulated and None not in (case.predicted_ns, case.compute_alone_ns):
        return case.predicted_ns - case.compute_alone_ns
    return case.communication_cost_ns if summary else None


def _interval(summary, unit):
    low, high = in_unit(summary.low_ns, unit), in_unit(summary.high_ns, unit)
    return f"{low} to {high}"


def probes(section):
    """(name, rows) of each strategy that searched; a row: groups, first ends, time, against best."""
    found = []
    for row in section.rows:
        times = [p.iteration_ns for p in row.case.probes if p.iteration_ns is not None]
        unit = time_unit(min(times, default=0))
        rows = [
            (
                plural(len(probe.ends), "bucket"),
                shorten(", ".join(f"{end}" for end in probe.ends), 60) or DASH,
                in_unit(probe.iteration_ns, unit),
                _above(probe.iteration_ns, min(times, default=None)),
            )
            for probe in row.case.probes
        ]
        if rows:
            found.append((row.name, unit[0], rows))
    return found


def _above(time, best):
    if time is None or not best:
        return DASH
    return "best" if time == best else percent(time / best - 1, signed=True)


def plans(section):
    """(name, groups, first group, largest group, hash) of every plan."""
    found = []
    for row in section.rows:
        plan = row.case.plan
        if plan is None:
            continue
        sizes = [b for b in plan.group_bytes if b is not None]
        found.append(
            (
                row.name,
                f"{next(iter(row.case.row.buckets), len(plan.groups)):,}",
                size(sizes[0]) if sizes else DASH,
                size(min(sizes)) if sizes else DASH,
                size(max(sizes)) if sizes else DASH,
                plan.hash or DASH,
            )
        )
    return found


_USED = {
    "line": "the fitted line",
    "segments": "a piecewise linear fit",
    "points": "the points, interpolated",
    "nothing": "other measurements",
}

_INSTEAD = {
    "line": "the line anyway",
    "segments": "a piecewise linear fit",
    "points": "the points",
    "nothing": "other measurements",
}


def fit_facts(calibration):
    """(name, value, doubtful) pairs of a calibration's fit, and what to beware of."""
    fit = calibration.fit
    facts = [("measured", calibration.variant.replace("_", " ") or DASH)]
    repetitions = [p.repetitions for p in calibration.points if p.repetitions]
    count = plural(len(calibration.points), "size")
    if repetitions:
        low, high = min(repetitions), max(repetitions)
        count += f", {low if low == high else f'{low} to {high}'} times each"
    facts.append(("points", count))
    facts.append(("predictions use", _USED.get(calibration.used, DASH)))
    warnings = []
    if fit is None:
        return facts, ["No line was fitted."]
    facts += [
        ("latency, a", duration(fit.a_ns)),
        ("per byte, b", DASH if fit.b_ns_per_byte is None else f"{number(fit.b_ns_per_byte)} ns/B"),
        (
            "bandwidth that b implies",
            DASH if fit.gigabits_per_s is None else f"{number(fit.gigabits_per_s)} Gbit/s",
        ),
        ("R²", DASH if fit.r_squared is None else f"{fit.r_squared:.4f}"),
        ("largest error of the line", percent(fit.largest_error)),
    ]
    if fit.negative_intercept:
        warnings.append(
            "The unclamped latency came out negative: a straight line does not describe "
            "this collective at small sizes."
        )
    if fit.largest_error is not None and fit.largest_error > 0.25:
        warnings.append(
            f"The line misses a point by {percent(fit.largest_error)}; predictions use "
            f"{_INSTEAD.get(calibration.used, DASH)}."
        )
    return facts, warnings


def given_costs(result):
    """(profile, collective, words) of collective costs that were given, not calibrated here."""
    measured = {(c.profile, c.collective) for c in result.calibrations}
    found = []
    for key, profile in result.profiles.items():
        if not isinstance(profile, dict):
            continue
        for collective in ("all_reduce", "all_gather", "reduce_scatter", "all_to_all"):
            model = profile.get(collective)
            if isinstance(model, dict) and (key, collective) not in measured:
                found.append((key, collective.replace("_", "-"), _model_words(model)))
    return found


def _model_words(model):
    a, b = model.get("a_ns"), model.get("b_ns_per_byte")
    if isinstance(a, (int, float)) and isinstance(b, (int, float)):
        return f"{duration(a)} + {number(b)} ns/B"
    points = model.get("points")
    if isinstance(points, list):
        return f"interpolates {plural(len(points), 'point')}"
    return "given by the profile"


def moment(text):
    """An ISO time for people: 2026-11-14T09:12:44Z is 2026-11-14 09:12 UTC; others as they are."""
    found = re.fullmatch(r"(\d{4}-\d\d-\d\d)T(\d\d:\d\d)(:\d\d(\.\d+)?)?(Z|\+00:00)", text)
    return f"{found[1]} {found[2]} UTC" if found else text


def flatten(value, prefix=""):
    """(key, text) pairs of a nested document, in its order; null is a dash."""
    if isinstance(value, dict) and value:
        pairs = []
        for key, item in value.items():
            pairs += flatten(item, f"{prefix}.{key}" if prefix else str(key))
        return pairs
    if isinstance(value, list):
        plain = all(not isinstance(v, (dict, list)) for v in value)
        text = (
            ", ".join(_plain(v) for v in value) if plain else plural(len(value), "entry", "entries")
        )
        return [(prefix, text or DASH)]
    key = prefix.rsplit(".", 1)[-1]
    if isinstance(value, (int, float)) and not isinstance(value, bool):
        if key.endswith("_bytes"):
            return [(prefix.removesuffix("_bytes"), size(value))]
        if key.endswith("_hz"):
            return [(prefix.removesuffix("_hz"), number(value / 1e9) + "\u00a0GHz")]
    return [(prefix, _plain(value))]


def _plain(value):
    if value is None or value == "" or value == {}:
        return DASH
    if isinstance(value, bool):
        return "yes" if value else "no"
    return str(value)
