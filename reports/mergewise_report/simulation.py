# SPDX-License-Identifier: Apache-2.0
"""What the page shows only of a simulated result: break-even maps, and who leads where."""

from dataclasses import dataclass

from mergewise_report import fields, jobs, maps, metrics, simulation_words
from mergewise_report.strategy_styles import of as marks_of

MOST_SETTINGS = 100  # Of more, the advice is given only as maps.


@dataclass
class MapsView:
    """The maps of one compressor, each None where there is none."""

    title: str
    default: object
    winners: object
    strategies: list  # (number, name, map) of each other strategy against DDP's default


@dataclass
class FieldView:
    ident: str
    field: fields.Field
    rest: str
    maps: list
    standings: list  # (title, rows)


@dataclass
class SimulationView:
    facts: list
    fields: list
    band: str
    errors: list
    skipped: list
    is_large: bool


def view(result, ident, errors=None, settings=None):
    """`settings` are the result's jobs.jobs(), where the caller has them."""
    settings = jobs.jobs(result) if settings is None else settings
    found = fields.fields(result)
    marks = marks_of({name: strategy for one in found for name, strategy in one.strategies.items()})
    views = []
    for index, one in enumerate(found):
        if len(one.ranks) == 1 and len(settings) <= MOST_SETTINGS:
            continue  # It has no maps, and the opening table has all of its settings.
        views.append(_field(one, f"{ident}f{index + 1}", marks, errors))
    return SimulationView(
        facts=simulation_words.origin(result, found),
        fields=views,
        is_large=len(settings) > MOST_SETTINGS,
        band=simulation_words.band(errors),
        skipped=simulation_words.skipped(result),
        errors=simulation_words.error_rows(errors, dict.fromkeys(
            strategy for one in found for strategy in one.strategies.values()
        )),
    )


def _field(one, ident, marks, errors):
    mapped = one.has_two_axes
    return FieldView(
        ident=ident,
        field=one,
        rest=simulation_words.outcome(one, errors),
        maps=[_maps(one, compressor, marks) for compressor in one.compressors] if mapped else [],
        standings=[
            (_named(compressor, one), simulation_words.standings(one, compressor))
            for compressor in one.compressors
        ],
    )


def _named(compressor, one):
    if compressor == fields.DENSE:
        return "dense" if len(one.compressors) > 1 else ""
    return compressor


def _maps(one, compressor, marks):
    cells = [cell for _, _, cell in one.of(compressor)]
    names = [name for name in one.strategies if any(name in cell.times for cell in cells)]
    names.sort(key=lambda name: one.strategies[name] == metrics.OPTIMAL)  # Exported files are numbered in this order.
    several = len(names) > 1
    return MapsView(
        title=_named(compressor, one),
        default=_some(maps.against_default(one, compressor)) if several else None,
        winners=maps.winners(one, compressor, marks) if several else None,
        strategies=[(number, name, maps.against_default(one, compressor, name)) for number, name in enumerate(names, 1)
                    if any(name in cell.changes for cell in cells)],
    )


def _some(one):
    """The map, or None when it has no square."""
    return one if any(square for _, squares in one.rows for square in squares) else None
