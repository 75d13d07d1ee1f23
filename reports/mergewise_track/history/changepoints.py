# SPDX-License-Identifier: Apache-2.0
"""Detects changepoints in the series of a history.

Each series is cut into levels with a constant mean, and its newest level is compared with the level at the baseline. A
series holds the logarithms of a case's values, with the sign chosen so that larger is slower.

Machines have spikes, which are slow entries that go away by themselves. So one slow entry fails the check only if it is
slower than the recent spikes, both of its own case and of the others. Two to four slow entries in a row could be spikes
too, so they are compared with as many of the largest recent spikes of their case. If those were about as slow, the
check waits for the next entry. Spikes of one size that keep coming back are a loss.
"""

import math
from dataclasses import dataclass, field, replace
from itertools import pairwise

import numpy as np
from scipy import special

from mergewise_track import inference
from mergewise_track.history import noise
from mergewise_track.inference import Array, Finding

MIN_ENTRIES = 8
# The significance level of one changepoint in one check, divided among all series. tests/tracking/false_alarms.py shows
# the resulting false alarms per year.
_ALPHA = 0.012
_MIN_TESTS = 20  # _ALPHA is divided by at least this: with few cases, being stricter costs little.
_SPIKE_MEMORY = 30  # For this many entries, a spike in one series excuses one in any other.
_MIN_BURST = 0.1  # Smaller spikes count only as noise.
_RECENT = 5  # A lost gain is reported for this many entries, even if the case is no slower than its baseline.
# A loss recurs if the case got slow this often, with at most _MAX_GAP fast entries between two slow ones.
_MIN_RECURRENCES, _MAX_GAP = 3, 2
_RECURRING_SPREADS = 6  # Its slow entries must lie this many standard deviations above the fast ones.


@dataclass(frozen=True)
class Care:
    """Adapts the test to series that are noisy, and that must add few false alarms to those of the others."""

    alpha_share: float = 1  # It scales the significance level.
    least_alone: float = 0  # The newest entry alone must deviate by this logarithm.
    quorum: float = 0  # The newest entry alone counts only if this share of all series rose with it.
    least_doubt: float = 0  # Every change must exceed the smallest significant one by this factor.
    gross: float = math.inf  # A loss of this logarithm that lasts for three entries counts, whatever the noise is.


USUAL_CARE = Care()


@dataclass
class Trend:
    finding: Finding
    reference: float  # The level that the newest one is compared with.
    boundaries: list[int] = field(default_factory=list)  # The steps that reach the threshold.
    # "step", "drift", "relapse" (a gain was lost), "recurring" (it comes and goes) or "unconfirmed" (the newest entry).
    kind: str = ""
    began: int | None = None
    reference_end: int = 0  # The values of the reference level end before this index.
    newest_begin: int = 0  # The values of the newest level begin at this index.
    margin: float = 0  # Half the width of the 95 % interval of a single entry.
    spared: list[int] = field(default_factory=list)  # The fast entries since a recurring loss began.


@dataclass(frozen=True)
class _Level:
    """Consecutive entries with one mean."""

    values: Array  # Spikes are clipped.
    raw: Array
    weights: Array  # The inverse of each entry's noise variance.

    def __len__(self) -> int:
        return len(self.values)

    def __getitem__(self, span: slice) -> "_Level":
        return _Level(self.values[span], self.raw[span], self.weights[span])

    def mean(self) -> float:
        return float(self.values @ self.weights / self.weights.sum())

    def error(self) -> float:
        """Returns the standard error of the mean."""
        return 1 / math.sqrt(self.weights.sum())


def _median_filter(series: Array) -> Array:
    """Replaces each value with the median of the three nearest, which keeps steps and removes single spikes."""
    before, own, after = series[:-2], series[1:-1], series[2:]
    middles = np.maximum(np.minimum(before, own), np.minimum(np.maximum(before, own), after))
    return np.concatenate((middles[:1], middles, middles[-1:]))


def _best_boundary(part: _Level) -> tuple[int, float]:
    """Returns the split at which two means fit best, and their difference in standard errors."""
    weights = np.cumsum(part.weights)
    sums = np.cumsum((part.values - part.mean()) * part.weights)[:-1]
    distances = np.abs(sums) / np.sqrt(weights[:-1] * (1 - weights[:-1] / weights[-1]))
    return int(distances.argmax()) + 1, float(distances.max())


def _boundaries(series: _Level, least: float) -> list[int]:
    """Finds the changepoints by binary segmentation (Scott and Knott, 1974)."""
    boundaries, parts = [], [(0, len(series))]
    while parts:
        begin, end = parts.pop()
        if end - begin < 2:
            continue
        at, distance = _best_boundary(series[begin:end])
        if distance < least and end - begin > 8:
            # A short level that came and went hardly moves two long means, but it begins with a jump.
            sums = np.convolve(series.values[begin:end], (1, 1, 1, -1, -1, -1), "valid")
            sums /= np.sqrt(np.convolve(1 / series.weights[begin:end], np.ones(6), "valid"))
            at, distance = int(np.abs(sums).argmax()) + 3, float(np.abs(sums).max()) / 1.5
        if distance >= least:
            boundaries.append(begin + at)
            parts += [(begin, begin + at), (begin + at, end)]
    return sorted(boundaries)


def _best_ramp(part: Array) -> tuple[int, float]:
    """Fits a line that is flat and then sloped. Returns where the slope begins, and the residual sum of squares."""
    centred, rising = part - part.mean(), np.arange(1.0, len(part))
    explained = np.cumsum(np.cumsum(centred[::-1]))[:-1] ** 2 / (
        np.cumsum(rising**2) - np.cumsum(rising) ** 2 / len(part)
    )
    return len(part) - 1 - int(explained.argmax()), float(centred @ centred - explained.max())


@dataclass(frozen=True)
class _Scale:
    """The limits for changes in one series. The last three fields are multiples of a standard error."""

    threshold: float
    least_doubt: float  # See Care.
    spread: float  # The present noise.
    quantile: float  # The half-width of the 95 % interval.
    critical: float  # The smallest significant changepoint.
    alone: tuple[float, float]  # The smallest significant deviations of the first and of the last entry.


class _Levels:
    """The levels of one series, starting with the level that contains its baseline."""

    def __init__(self, series: Array, spreads: Array, baseline: int, scale: _Scale) -> None:
        self.series, self.spreads, self.baseline, self.scale = series, spreads, baseline, scale
        self.limits = inference.bounds(scale.threshold, scale.spread)
        nearby = _median_filter(series)
        self.calm = _Level(np.clip(series, nearby - 1.5 * spreads, nearby + 1.5 * spreads), series, 1 / spreads**2)
        self.boundaries = _boundaries(self.calm, scale.critical)
        # The first or last entry forms a level of its own if it deviates more than spikes do.
        for at, boundary, rest in (
            (0, 1, slice(1, min([*self.boundaries, len(series)]))),
            (-1, len(series) - 1, slice(max([0, *self.boundaries]), -1)),
        ):
            others = self.calm[rest]
            if others and abs(series[at] - others.mean()) > scale.alone[at] * math.hypot(spreads[at], others.error()):
                self.calm.values[at] = series[at]
                self.boundaries = sorted({*self.boundaries, boundary})
        spans = list(pairwise([0, *self.boundaries, len(series)]))
        means = [self.calm[begin:end].mean() for begin, end in spans]
        self.steps = [
            boundary
            for boundary, (old, new) in zip(self.boundaries, pairwise(means), strict=True)
            if abs(new - old) >= inference.bounds(scale.threshold, spreads[boundary])[0]
        ]
        spans = [span for span in spans if span[1] > baseline]
        self.begins = [begin for begin, _ in spans]
        self.parts = [self.calm[begin:end] for begin, end in spans]

    def _is_sure(self, old: _Level, new: _Level, change: float, error: float) -> bool:
        """Applies tests beyond significance, because checking every case every night multiplies the false alarms."""
        # A busy machine has bursts of spikes, so a short level must stand out from as many of the recent spikes.
        if 1 < len(new) < _RECENT:
            spikes = np.sort(np.sign(change) * (old.raw[-noise.RECENT :] - old.mean()))[-len(new) :]
            if np.minimum(spikes, 1.25 * abs(change)).mean() > max(0.9 * abs(change), _MIN_BURST):
                return False
        # With heavy tails, two spikes in a row do happen. Also, a spurious short level that contains the baseline would
        # raise an alarm every night.
        doubt = 1.55 if min(len(old), len(new)) <= 2 else 1.3 if len(old) < len(new) else 0.9
        doubt = max(doubt, self.scale.least_doubt)
        lasts = len(new) > _RECENT or np.sign(change) * (self.series[-1] - old.mean()) > self.scale.spread
        clear_of_threshold = abs(change) - 1.25 * error >= math.log1p(self.scale.threshold)
        return bool(lasts) and clear_of_threshold and abs(change) > doubt * self.scale.critical * error

    def compare(self, old: _Level, new: _Level, apart: bool) -> Trend:
        """Compares two levels. The change can only be significant if `apart` is set."""
        change, error = new.mean() - old.mean(), math.hypot(old.error(), new.error())
        interval = change - self.scale.quantile * error, change + self.scale.quantile * error
        sure, limits = apart and self._is_sure(old, new, change, error), self.limits
        if sure:  # A change that counted in a quiet period still counts when the noise has grown.
            limits = inference.bounds(self.scale.threshold, float(self.spreads[-len(new) :].min()))[0], limits[1]
        verdict = inference.verdict_of(change, interval, sure, limits)
        return Trend(Finding(verdict, change, *interval, limits[0]), old.mean(), self.steps)

    def cause(self, sign: float, threshold: float) -> tuple[str, int]:
        """Returns ("step", index) for the latest step over the threshold, or ("drift", index) if a ramp fits better."""
        jumps = [sign * float(new.mean() - old.mean()) for old, new in pairwise(self.parts)]
        steps = [begin for begin, jump in zip(self.begins[1:], jumps, strict=True) if jump >= threshold]
        begin, left = _best_ramp(self.calm.values[self.begins[0] :])
        of_levels = sum(len(part) * float(part.values.var()) for part in self.parts)
        if steps and of_levels + self.scale.spread**2 * (10 * (len(jumps) - 1) - 2) < left:
            return "step", steps[-1]
        return "drift", max(self.begins[0] + begin, self.baseline + 1)

    def trend(self) -> Trend:
        first, last = self.parts[0], self.parts[-1]
        if len(self.parts) == 1:
            half = max(1, len(last) // 2)
            trend = self.compare(last[:half], last[-half:], False)
        else:
            # A changepoint may be found one entry late, which leaves an accepted step's baseline in the older level.
            # A baseline far from its level's end is no such case, and its own noise must not excuse a later step.
            after = first[self.baseline - self.begins[0] :]
            accepted = after.mean() if len(after) > 2 * _RECENT else self.series[self.baseline]
            beyond = np.sign(last.mean() - first.mean()) * (last.mean() - accepted)
            least = inference.bounds(self.scale.threshold, self.spreads[self.baseline :].min())[0]
            trend = self.compare(first, last, beyond > least / 4)
        trend.reference_end = self.begins[0] + len(first)
        if trend.finding.verdict in ("slower", "faster"):
            trend.kind, trend.began = self.cause(math.copysign(1, trend.finding.change), trend.finding.threshold)
        if trend.finding.verdict != "slower" and len(self.parts) > 2 and len(last) <= _RECENT <= len(self.parts[-2]):
            relapse = self.compare(self.parts[-2], last, True)
            if relapse.finding.verdict == "slower":
                trend, relapse.kind, relapse.began = relapse, "relapse", self.begins[-1]
                trend.reference_end = self.begins[-1]
        trend = self._doubted(trend)
        # This is the smallest step that three entries would show. A single entry can always be taken for a spike.
        error = math.hypot(first.error(), self.scale.spread / math.sqrt(3))
        detectable = max(self.limits[0], self.scale.critical * error) + inference.POWER * error
        return replace(
            trend,
            finding=replace(trend.finding, detectable=detectable),
            newest_begin=self.begins[-1],
            margin=self.scale.quantile * self.scale.spread,
        )

    def _doubted(self, trend: Trend) -> Trend:
        """Changes the verdict to "unclear" if the newest entry alone contradicts it. The next entry then decides."""
        off, newest = self.series[-1] - self.parts[-1].mean(), self.series[-1] - trend.reference
        said = "slower" if newest >= self.limits[0] else "faster" if newest <= -self.limits[0] else "same"
        if abs(off) < max(3 * self.scale.spread, self.limits[0] / 2) or said == trend.finding.verdict:
            return trend
        margin = self.scale.quantile * self.scale.spread
        finding = Finding("unclear", float(newest), float(newest - margin), float(newest + margin), self.limits[0])
        return Trend(finding, trend.reference, self.steps, "unconfirmed")


def _with_gross_loss(trend: Trend, series: Array, baseline: int, scale: _Scale, gross: float) -> Trend:
    """A few spikes in a short series make its noise seem so large that no step is significant."""
    end = max(baseline + 1, MIN_ENTRIES)
    usual = series[end - MIN_ENTRIES : end]
    # The baseline's own value counts too, because it may have accepted a step that had only just begun.
    limit = max(float(np.quantile(usual, 0.75)), float(series[baseline])) + max(gross, math.log1p(scale.threshold))
    began = int(np.flatnonzero(series < limit)[-1]) + 1
    if trend.finding.verdict == "slower" or len(series) - max(began, end) < 3:
        return trend
    reference = float(np.median(usual))
    change = float(np.median(series[began:])) - reference
    margin = scale.quantile * scale.spread * math.sqrt(1 / len(usual) + 1 / (len(series) - began))
    finding = Finding("slower", change, change - margin, change + margin, math.log1p(scale.threshold))
    return Trend(finding, reference, [began], "step", began, began, began, trend.margin)


def _with_recurring_loss(trend: Trend, series: Array, baseline: int, threshold: float) -> Trend:
    """A case that is slow on every second night has no levels, and its slow entries would pass for its noise."""
    end = max(baseline + 1, MIN_ENTRIES)
    latest = series[end:][-_MIN_RECURRENCES * (_MAX_GAP + 1) :]
    if trend.finding.verdict == "slower" or len(latest) < 2 * _MIN_RECURRENCES - 1:
        return trend
    usual = np.sort(series[end - MIN_ENTRIES : end])
    # A baseline accepts the loss if it is a slow entry itself, or follows two.
    accepted, level = max(usual[-2], series[baseline]), np.sort(latest)[-_MIN_RECURRENCES]
    if level - accepted < math.log1p(threshold):
        return trend
    is_slow = series > (accepted + level) / 2
    slow = end + np.flatnonzero(is_slow[end:])
    pauses = np.flatnonzero(np.diff(slow, append=len(series)) > _MAX_GAP + 1)
    slow = slow[pauses.max(initial=-1) + 1 :]
    if not len(slow):
        return trend
    began = int(slow[0])
    earlier = slice(max(0, began - noise.RECENT), began)
    # On a machine that had such spikes before, three can follow each other by chance.
    needed = _MIN_RECURRENCES + min(_MIN_RECURRENCES, int(is_slow[earlier].sum()))
    if 1 + np.count_nonzero(np.diff(slow) > 1) < needed:
        return trend
    fast = began + np.flatnonzero(~is_slow[began:])
    reference = float(np.median(usual))
    change = float(np.median(series[slow])) - reference
    calm = np.concatenate((series[earlier][~is_slow[earlier]], series[fast]))
    # On a machine that only got noisier, the fast entries scatter too.
    spread = math.sqrt(max(noise.variance_of(calm)[0], float(np.mean((series[fast] - reference) ** 2))))
    if level - reference < _RECURRING_SPREADS * spread:
        return trend
    margin = inference.margin_of(series[slow].tolist()) or 0
    finding = Finding("slower", change, change - margin, change + margin, math.log1p(threshold))
    return Trend(finding, reference, [began], "recurring", began, began, began, 2 * spread, fast.tolist())


def _has_quorum(values: list[Array], spreads: Array, care: Care) -> bool:
    """Whether enough series rose in their newest entry. A slower link slows several cases, but a spike only one."""
    if not care.quorum:
        return True
    rises = np.array([series[-1] - np.median(series[-MIN_ENTRIES - 1 : -1]) for series in values])
    risen = np.count_nonzero(rises >= np.maximum(care.least_alone / 2, 2 * spreads))
    return bool(risen >= max(min(2, len(values)), care.quorum * len(values)))


def trends(all_series: list[tuple[Array, int]], threshold: float, care: Care = USUAL_CARE) -> list[Trend]:
    """Returns the trend of each (series, index of its baseline). Each series needs at least MIN_ENTRIES values."""
    if not all_series:
        return []
    values = [series for series, _ in all_series]
    periods = [noise.period_begins(series) for series in values]
    recent = [series[begins[-1] :] for series, begins in zip(values, periods, strict=True)]
    present, degrees = inference.moderated(*np.array([noise.variance_of(series) for series in recent]).T)
    spreads = [noise.spreads_of(*inputs) for inputs in zip(values, periods, present.tolist(), strict=True)]
    criticals = (-special.stdtrit(degrees, care.alpha_share * _ALPHA / max(len(all_series), _MIN_TESTS))).tolist()
    quantiles = special.stdtrit(degrees, 0.975).tolist()
    # The size of spikes is estimated from all cases, because real machines have heavier tails than a t distribution.
    spikes = [
        (np.abs(series - _median_filter(series)) / own)[2:-1] for series, own in zip(values, spreads, strict=True)
    ]
    ever, lately = (max(float(own[begin:].max()) for own in spikes) for begin in (0, -_SPIKE_MEMORY))
    least_alone = care.least_alone if _has_quorum(values, present, care) else math.inf
    found = []
    for at, (series, baseline) in enumerate(all_series):
        spike = max(lately, float(spikes[at][-min(len(recent[at]), noise.MEMORY) :].max()))
        alone = max(criticals[at], 1.5 * ever), max(criticals[at], 1.5 * spike, least_alone / present[at])
        scale = _Scale(threshold, care.least_doubt, float(present[at]), quantiles[at], criticals[at], alone)
        trend = _Levels(series, spreads[at], baseline, scale).trend()
        if care.gross < math.inf:
            trend = _with_gross_loss(trend, series, baseline, scale, care.gross)
        found.append(_with_recurring_loss(trend, series, baseline, threshold))
    return found
