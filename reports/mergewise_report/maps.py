# SPDX-License-Identifier: Apache-2.0
"""Break-even maps of a field, as tables of squares: who wins, what merging and compressing gain."""

from dataclasses import dataclass, replace

from mergewise_report import fields
from mergewise_report.figures.canvas import SERIES
from mergewise_report.units import DASH, change_text, duration, join_words, number, percent

_GAINS = (0.10, 0.30, 1.00)  # where the shades of a gain change
_SIGNS = {
    "same =": "= is less than 1 %.",
    "×": "A number with × is that many times as long.",
    "loss": "In orange cells with a minus sign, it loses.",
    "below −": "In green cells with a minus sign, it is faster because it overlaps with the next forward pass.",
    "pale": "In pale cells, more strategies are within 1 % of it.",
    "unfit": "In gray cells, cases do not fit into the GPU's memory.",
}


@dataclass(frozen=True)
class Square:
    """A cell: `kind` is its class in report.css, `title` says all of it in words."""

    text: str
    remark: str
    kind: str
    title: str
    link: str = ""  # A click shows the element with this id.


@dataclass(frozen=True)
class Map:
    head: str  # what the rows are
    named: bool  # whether the rows have names, not numbers
    columns: tuple[str, ...]
    rows: tuple  # (name, squares), fastest network first, as an axis that points upwards

    @property
    def squares(self) -> list[Square]:
        return [square for _, row in self.rows for square in row if square]

    @property
    def signs(self) -> str:
        """Explains those signs that the map has."""
        shown = " ".join(f"{square.kind} {'' if square.remark else square.text}" for square in self.squares)
        return " ".join(meaning for sign, meaning in _SIGNS.items() if sign in shown)


def make(one, square):
    """The map of square(network, ranks), which gives a Square or None."""
    named = one.where == "" and any(n.cluster for n in one.networks)
    rows = []
    for network in reversed(one.networks):
        name = network.cluster if named else f"{network.gbps or 0:g}"
        rows.append((name, tuple(square(network, ranks) for ranks in one.ranks)))
    return Map("cluster" if named else "Gbit/s", named, tuple(str(r) for r in one.ranks), tuple(rows))


def _of_strategies(one: fields.Field, square) -> Map:
    """Like make(), but marks the settings whose comparison includes cases that cannot run."""

    def marked(network, ranks):
        made = square(network, ranks)
        cells = filter(None, (_cell(one, compressor, network, ranks) for compressor in one.compressors))
        if made is None or not any(cell.too_large for cell in cells):
            return made
        return replace(made, kind=made.kind + " unfit", title=made.title + "; some cases do not fit into memory")

    return make(one, marked)


def winners(one, compressor, marks):
    """Who leads by at least 1 %, and by how much; `marks`: name -> colour."""

    def square(network, ranks):
        cell = _cell(one, compressor, network, ranks)
        if cell is None:
            return None
        return _winner(cell, marks, _said(one, network, ranks, cell))

    return _of_strategies(one, square)


def _winner(cell, marks, title):
    fastest = cell.leaders[0]
    colour, others = f"w{marks[fastest] % SERIES}", len(cell.leaders) - 1
    if not others:
        return Square(fastest, change_text(cell.change.value) if cell.change else "", colour, title)
    if len(cell.leaders) == len(cell.times):
        return Square("all equal", "", "same", title)
    return Square(fastest, f"and {others} more", colour + " pale", title)


def against_default(one, compressor):
    """The change of the best strategy against DDP's default with the same compressor."""

    def square(network, ranks):
        cell = _cell(one, compressor, network, ranks)
        if cell is None or not cell.default_ns:
            return None
        best = cell.best_ns
        place = f"{one.place(network, ranks)}: DDP's default takes {duration(cell.default_ns)}"
        if cell.change is None or cell.change.verdict == "no_difference":
            return Square("=", "", "same", f"{place}, within 1 % of the best")
        change = cell.change.value
        return Square("+" * (change > 0) + amount(change), "", f"{'far' if change > 0 else 'gain'}{shade_of(abs(change))}", f"{place}, the best {duration(best)}")

    return _of_strategies(one, square)


def merging(one, compressor):
    """By how much longer sending layer by layer takes than the best merging."""

    def square(network, ranks):
        cell = _cell(one, compressor, network, ranks)
        if cell is None:
            return None
        return _signed(
            fields.gain_of_merging(one, cell),
            one.place(network, ranks),
            "bucketing gains {}",
            "bucketing loses {}",
        )

    return _of_strategies(one, square)


def gaps(one, compressor):
    """By how much longer the best strategy takes than the bound."""

    def square(network, ranks):
        cell = _cell(one, compressor, network, ranks)
        gap = None if cell is None else fields.gap_of_best(one, cell)
        if gap is None:
            return None
        place = one.place(network, ranks)
        if gap <= -fields.SAME:
            return Square(amount(gap), "", "below", f"{place}: {percent(-gap)} below the optimum")
        if gap < fields.SAME:
            return Square("=", "", "same", f"{place}: no difference from the optimum")
        return Square(amount(gap), "", f"far{shade_of(gap)}", f"{place}: {percent(gap)} above the optimum")

    return _of_strategies(one, square)


def behind(one, compressor, name):
    """By how much longer a strategy takes than the fastest."""

    def square(network, ranks):
        cell = _cell(one, compressor, network, ranks)
        if cell is None or name not in cell.times:
            return None
        best, place = cell.best_ns, one.place(network, ranks)
        if name in cell.leaders:
            return Square("=", "", "same", f"{place}: {name} leads or shares the lead")
        if not best:
            return Square(DASH, "", "same", f"{place}: the fastest takes no time")
        by = cell.times[name] / best - 1
        if by < 0:
            return Square(DASH, "", "same", f"{place}: {name} does not fit into memory")
        title = f"{place}: {name} takes {percent(by)} longer than the fastest"
        return Square(amount(by), "", f"far{shade_of(by)}", title)

    return _of_strategies(one, square)


def compressing(one):
    """By how much longer the best dense case takes than the best compressed one."""

    def square(network, ranks):
        found = fields.gain_of_compressing(one, network, ranks)
        if found is None:
            return None
        gain, compressor = found
        return _signed(
            gain, one.place(network, ranks), compressor + " gains {}", compressor + " loses {}"
        )

    return _of_strategies(one, square)


def _cell(one, compressor, network, ranks):
    cell = one.cells.get((compressor, network, ranks))
    return cell if cell is not None and cell.times else None


def _signed(gain, place, won, lost):
    """A gain is a ratio of times - 1; a loss is given the same way, the other time over ours."""
    if gain is None:
        return None
    by = gain if gain >= 0 else 1 / (1 + gain) - 1
    if by < fields.SAME:
        return Square("=", "", "same", f"{place}: no difference")
    if gain > 0:
        return Square(amount(by), "", f"gain{shade_of(by)}", f"{place}: {won.format(percent(by))}")
    return Square(amount(-by), "", f"loss{shade_of(by)}", f"{place}: {lost.format(percent(by))}")


def shade_of(share):
    return sum(share >= limit for limit in _GAINS)


def amount(share):
    """A share in a square: whole per cent, or from ten-fold on the factor."""
    if share is None:
        return ""
    if share >= 9.995:
        return f"{number(1 + share, 2, 0)}×"
    return number(100 * share, 2, 0)


def _said(one, network, ranks, cell):
    lead = f"{join_words(cell.leaders)} {duration(cell.best_ns)}"
    if cell.runner_up:
        lead += f", next {cell.runner_up} {duration(cell.times[cell.runner_up])}"
    base = fields.layerwise(one, cell)
    if base is not None and cell.best_ns and fields.differs(base, cell.best_ns):
        lead += f", no bucketing {duration(base)}"
    return f"{one.place(network, ranks)}: {lead}"
