# SPDX-License-Identifier: Apache-2.0
"""Builds the summary at the top of a report: the iteration time, the gain over DDP's default, and what to do.

All values are plain text, which the template escapes. The page calls a scenario a "setting".
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace

from mergewise_report import compressor_advice, doubts, gains, metrics, strategy_descriptions
from mergewise_report.advice import Advice
from mergewise_report.gains import DENSE, MEBIBYTE, Candidate, Scenario
from mergewise_report.results import Result
from mergewise_report.units import DASH, NBSP, between, duration, join_words, percent, plural

MAX_ROWS = 100
_ONE = f"1{NBSP}%"
_CONVERGES = "Check that the model still converges: this page compares only times."
_LONGER = "Measure more iterations, with a larger `--budget`."
_QUIETER = "Measure longer on an idle machine: raise `iterations.max` and `--budget`, and lower `iterations.target`."
_AGAIN = "Run it again before you follow this advice. "
_ADD_DDP = "Add ddp with its default options to the strategies, to see the gain over DDP's default."
_NO_CLUSTER = ("link_emulated", "one_host", "oversubscribed")


@dataclass(frozen=True)
class Tile:
    value: str
    what: str
    remark: str = ""
    change: str = ""


@dataclass(frozen=True)
class Summary:
    context: list[str]
    headline: str
    tiles: list[Tile]
    action: str
    code: str = ""
    caveat: str = ""
    compressors: str = ""  # It says which compressor to take.


@dataclass(frozen=True)
class Row:
    """One scenario in the summary table.

    `plain` and `compressed` describe the fastest candidate without and with compression, as (time, change, name).
    """

    scenario: Scenario
    default: str
    plain: tuple[str, str, str]
    compressed: tuple[str, str, str]
    action: str


def summarize(result: Result, found: Sequence[Scenario]) -> Summary | None:
    made = _summary(result, found)
    if made is None:
        return None
    if not doubts.distrusted(result.cases):
        return replace(made, compressors=compressor_advice.paragraph(found))
    action = made.action if made.action in (_LONGER, _QUIETER) else _AGAIN + made.action
    return replace(made, headline=doubts.qualified(made.headline, result.cases), action=action)


def _summary(result: Result, found: Sequence[Scenario]) -> Summary | None:
    if len(found) > 1:
        return Summary(gains.shared(found), headline(found), _tiles_of_several(found), _action_of_several(found))
    if not found:
        return None if result.advice is None else Summary([], "Too little was measured for a verdict.", [], _LONGER)
    (one,) = found
    action, plan = _action(one)
    made = Summary(gains.shared(found), headline(found), _tiles(one), action, _code(_caps(one, plan)))
    if result.advice:
        made = _advised(made, one, result.advice)
    elif result.name == "recommend" and not made.code:  # Older results of `recommend` do not contain its advice.
        made = _with_list(made, _caps(one, next((other for other in one.plain if other.suits_ddp), None)))
    if one.too_large:
        return made
    if one.simulated or any(flag in case.flags for case in one.cases for flag in _NO_CLUSTER):
        why = "These times are predictions" if one.simulated else "These times were not measured on a real cluster"
        made = replace(made, caveat=f"{why}. To confirm them, run `mergewise recommend` on your cluster.")
    return made


def headline(found: Sequence[Scenario]) -> str:
    """Returns the one-sentence conclusion, which covers every compressor of the scenarios."""
    return _headline_of_one(found[0]) if len(found) == 1 else _headline_of_several(found)


def _default(found: Sequence[Scenario]) -> str:
    base_compressors = {one.base_compressor for one in found} - {DENSE}
    return "DDP's default" + (f" with {join_words(sorted(base_compressors))}" if base_compressors else "")


def _headline_of_one(one: Scenario) -> str:
    default, best = _default([one]), one.candidates[0]
    if case := one.too_large:
        return f"{default if one.default else case.name} does not fit into the GPU's memory: it {doubts.needs(case)}."
    if compressed := one.best_compressed:
        alone = f"saves {percent(one.saving(one.best_plain))}" if one.best_plain else _no_gain(one)
        alone = f"; other bucketing alone {alone}" if len(one.plain) > 1 else ""
        return f"{compressed.compressor} saves {percent(one.saving(compressed))} over {default}{alone}."
    if plan := one.best_for_ddp:
        return f"Other buckets save {percent(one.saving(plan))} over {default}: use the plan of {plan.name}."
    if plan := one.best_plain:
        return f"{plan.name} would save {percent(one.saving(plan))} over {default}, but DDP cannot run that plan."
    if one.default is None and not one.simulated:  # The lowest median may be luck, so the headline names no winner.
        medians = [metrics.time_of(case) for other in one.candidates for case in other.cases]
        return f"An iteration takes {_span(medians)}; DDP's default has no time to compare with."
    return {
        "no_default": f"The shortest iteration takes {duration(best.time_ns)}{_with(best)}.",
        "alone": f"{default} takes {duration(best.time_ns)}; no other plan has a time.",
        "unclear": f"Too few samples to tell whether anything beats {default}.",
        "noisy": f"Too noisy to tell whether anything beats {default}.",
        "overlap": f"Nothing is measurably faster than {default}: leave it.",
        "within": f"{default} is within {_ONE} of the best: leave it.",
    }[one.outcome]


def _no_gain(one: Scenario) -> str:
    return f"gains less than {_ONE}" if one.simulated else "has no measurable gain"


def _with(one: Candidate) -> str:
    return "" if one.compressor == DENSE else f" with {one.compressor}"


def _action(one: Scenario) -> tuple[str, Candidate | None]:
    """Returns the advice, and the candidate whose bucket sizes are printed after it."""
    if one.too_large:
        step = _step_to_fit(one)
        return f"{step[0].upper()}{step[1:]}.", None
    if one.default is None:
        return _without_default([one]), None
    said, plan, fastest = [], one.best_for_ddp, one.best_plain
    if compressed := one.best_compressed:
        choice = f"{compressed.compressor} with {_buckets_for(one, compressed)}"
        # Without int8 in the result, the paragraph on compressors advises to try that one first.
        tried = any(other.compressor_id == gains.INT8 for other in one.candidates)
        said += [f"Try {choice}." if tried else f"Compress the gradients. Here {choice} is the fastest.", _CONVERGES]
    elif one.compressed and fastest:
        names = join_words(dict.fromkeys(other.compressor for other in one.compressed))
        said.append(f"Compression ({names}) is {'not' if one.simulated else 'not measurably'} faster.")
    if plan and fastest and not fastest.suits_ddp and one.verdict(fastest, plan) == "faster":
        said.append(f"{fastest.name} would save {percent(one.saving(fastest))}, but DDP cannot run that plan.")
    if plan:
        whose = f"Without compression, give DDP the buckets of {plan.name}" if compressed else "Give DDP these buckets"
        said.append(f"{whose} (PyTorch 2.11 or later):" if _caps(one, plan) else f"Use the buckets of {plan.name}.")
    elif not compressed:
        said.append({
            "alone": "Add other strategies, to see whether they are faster.",
            "unclear": _LONGER,
            "noisy": _QUIETER,
            "overlap": "Keep DDP's default. A longer run with narrower intervals may still show a gain.",
        }.get(one.outcome, "Keep DDP's default bucket sizes."))
    return " ".join(said), plan


def _step_to_fit(one: Scenario) -> str:
    fitting = ((case, other) for other in one.candidates for case in other.cases if not case.memory)
    if fastest := next(fitting, None):
        case, other = fastest
        return f"shard the model: {case.name}{_with(other)} may fit, and takes {duration(other.time_ns)}"
    return "shard the model over more GPUs with fsdp, or use a smaller batch"


def _without_default(found: Sequence[Scenario]) -> str:
    ddp = next((case for one in found for case in one.cases if gains.is_default(case)), None)
    if ddp is None:
        return _ADD_DDP
    return f"Run it again to see the gain over DDP's default, which has no time here: {ddp.reason or ddp.status}."


def _buckets_for(one: Scenario, compressed: Candidate) -> str:
    same = [other for other in one.compressed if other.compressor == compressed.compressor]
    usual = next((other for other in same if any(map(gains.is_default, other.cases))), None)
    if usual and one.verdict(compressed, usual) in ("same_plan", "within", "overlap"):
        return "DDP's default buckets"
    return f"the buckets of {compressed.name}"


def _caps(one: Scenario, candidate: Candidate | None) -> list[float]:
    """Returns the bucket caps in MiB that `mergewise plan --export ddp` would write, or [] if there are none.

    All gradients of a result have the same dtype, so the bucket sizes can be used directly.
    """
    plan = candidate.cases[0].plan if candidate and one.base_compressor == DENSE else None
    if plan is None or None in plan.group_bytes:
        return []
    caps = [size / MEBIBYTE for size in plan.group_bytes if size]
    # torch.compile asserts a cap of 1 MiB or more, and a larger last cap changes no bucket.
    return [*caps[:-1], 1.0] if caps and max(caps) < 1 else caps


def _code(caps: Sequence[float]) -> str:
    listed = ",".join(repr(float(cap)).removesuffix(".0") for cap in caps)
    return f"DistributedDataParallel(model, bucket_cap_mb_list=[{listed}])" if caps else ""


def _with_list(made: Summary, caps: Sequence[float]) -> Summary:
    text = " The recommended plan has these buckets (PyTorch 2.11 or later):"
    return replace(made, action=made.action + text, code=_code(caps)) if caps else made


def _advised(made: Summary, one: Scenario, advice: Advice) -> Summary:
    """Replaces the page's own conclusion with that of `mergewise recommend`.

    Both rest on the result's comparisons, but `recommend` also knows which plan it could not measure.
    """
    saving, whose = advice.saving, advice.strategy
    plan = next((other for other in one.plain if any(case.strategy == whose for case in other.cases)), None)
    if advice.needs_more_time:
        said, action = f"The budget ran out before {whose} was measured, which is predicted to be faster.", _LONGER
    elif saving is None:
        said, action = "Too little was measured to compare with DDP's default.", _LONGER
    elif saving.low > 0 and (saving.part >= metrics.SAME if advice.matters is None else advice.matters):
        said = f"Other buckets save {percent(saving.part)} over DDP's default: use the plan of {whose}."
        action = f"Change the buckets, to save {percent(saving.low)} to {percent(saving.high)} (95{NBSP}% interval)."
        if not advice.compress_call:
            action += " With any PyTorch, you can give plan.json to `mergewise_torch.load_plan()`."
    elif one.outcome == "noisy":
        said, action = _headline_of_one(one), "Run it again on an idle machine, with a larger `--budget`."
    elif saving.part < metrics.SAME:
        said = f"DDP's default is within {_ONE} of the best buckets that DDP can use: leave it."
        action = "Keep DDP's default bucket sizes."
    else:
        said = "No other buckets are measurably faster than DDP's default: leave it."
        action = (f"Keep DDP's default bucket sizes. The saving of {whose} lies between {percent(saving.low)} and "
                  f"{percent(saving.high)} (95{NBSP}% interval).")
    if advice.compress_call:
        said += " All plans were measured with compression, also DDP's default buckets."
        action += f" To compress as measured, call `{advice.compress_call}`."
    shown = [other for other in one.candidates if other is plan or other is one.best_plain]
    tiles = [_tile(one, other, is_judged=other is not plan) for other in shown if other is not one.default]
    tiles = [*_default_tile(one), *tiles, *_compute_tile(one)]
    return _with_list(Summary(made.context, said, tiles, action), advice.caps_mib)


def _tiles(one: Scenario) -> list[Tile]:
    others = [other for other in one.plain if other is not one.default]
    shown = [one.best_for_ddp or one.best_plain or next(iter(others), None)]
    if one.best_plain and shown[0] and one.verdict(one.best_plain, shown[0]) == "faster":
        shown.append(one.best_plain)
    shown.append(one.best_compressed or next(iter(one.compressed), None))
    return [*_default_tile(one), *(_tile(one, other) for other in shown if other), *_compute_tile(one)][:4]


def _default_tile(one: Scenario) -> list[Tile]:
    if one.default is None:
        return []
    remarks = ["per iteration, if it fitted" if one.too_large else "per iteration", *one.default.estimates]
    return [Tile(duration(one.default.time_ns), _default([one]), "; ".join(remarks))]


def _compute_tile(one: Scenario) -> list[Tile]:
    alone = (one.default or one.candidates[0]).cases[0].compute_alone_ns
    return [Tile(duration(alone), "compute alone", "without any communication")] if alone else []


def _tile(one: Scenario, other: Candidate, is_judged: bool = True) -> Tile:
    doubt = _doubt(one, other) if is_judged else ""
    remark = "; ".join(filter(None, (doubt, *other.estimates, strategy_descriptions.of(other.cases[0].strategy))))
    return Tile(duration(other.time_ns), other.name + _with(other), remark, _change(one, other))


def _change(one: Scenario, other: Candidate) -> str:
    return str(percent(-one.saving(other), signed=True)) if one.default and one.default.time_ns else ""


def _doubt(one: Scenario, other: Candidate) -> str:
    if all(case.memory for case in other.cases):
        return "does not fit"
    verdict = one.verdict(other, one.default) if one.default else ""
    said = {"overlap": "no measurable difference", "noisy": "too noisy to tell", "unclear": "too few samples"}
    return said.get(verdict, "")


def _headline_of_several(found: Sequence[Scenario]) -> str:
    fitting = [one for one in found if not one.too_large]
    if not fitting:
        return f"Without sharding, the model fits into the GPU's memory in none of the {len(found):,} settings."
    if len(fitting) < len(found):
        return (f"In {len(found) - len(fitting):,} of {len(found):,} settings, the model does not fit into the GPU's "
                f"memory. Where it fits: {headline(fitting)}")
    known = [one for one in found if one.outcome not in ("no_default", "alone")]
    if not known:
        times = [one.candidates[0].time_ns for one in found]
        return f"The best plans of the {len(found):,} settings take {_span(times)}."
    default, outcomes = _default(known), Counter(one.outcome for one in known)
    every = "every setting" if len(known) == len(found) else f"{len(known):,} of {len(found):,} settings"
    plain = max(one.saving(one.best_plain) for one in known)
    with_int8 = [one for one in known if one.best_compressed and one.best_compressed.compressor_id == gains.INT8]
    top = max(with_int8 or known, key=lambda one: one.saving(one.best_compressed))
    nothing = _no_gain(known[0])
    bucketing = f"better bucketing saves up to {percent(plain)}" if plain else f"other bucketing {nothing}"
    if best := top.best_compressed:
        compressing = f"{best.compressor} saves up to {percent(top.saving(best))}"
        both = any(len(one.plain) > 1 for one in known)
        return f"Against {default}, {f'{bucketing} and ' if both else ''}{compressing}."
    if plain:
        more = f"; compression {nothing} on top of that" if any(one.compressed for one in known) else ""
        return f"Against {default}, {bucketing}{more}."
    if outcomes["unclear"]:
        return f"Too few samples to tell whether anything beats {default} in {plural(outcomes['unclear'], 'setting')}."
    if outcomes["noisy"]:
        return f"Too noisy to tell whether anything beats {default} in {plural(outcomes['noisy'], 'setting')}."
    if outcomes["overlap"]:
        return f"Nothing is measurably faster than {default} in {every.replace('every', 'any')}: leave it."
    return f"{default} is within {_ONE} of the best in {every}: leave it."


def _span(times: Sequence[float]) -> str:
    low, high = min(times), max(times)
    return str(between(low, high)) if high < 1e10 else f"{duration(low)} to {duration(high)}"


def _tiles_of_several(found: Sequence[Scenario]) -> list[Tile]:
    times = [one.default.time_ns for one in found if one.default]
    if not times:
        return []
    tiles = [Tile(_span(times), _default(found), f"per iteration, in {plural(len(times), 'setting')}")]
    for what, pairs in (
        ("largest gain from bucketing", [(one, one.best_plain) for one in found]),
        ("largest gain from compression", [(one, next(iter(one.worth_compressing), None)) for one in found]),
    ):
        one, best = max(pairs, key=lambda pair: pair[0].saving(pair[1]))
        if best and one.default:
            remark = f"down from {duration(one.default.time_ns)}: {one.title}, {best.name}{_with(best)}"
            remark += ", which DDP cannot run" if best is one.best_plain and not best.suits_ddp else ""
            tiles.append(Tile(duration(best.time_ns), what, "; ".join([remark, *best.estimates]), _change(one, best)))
    return tiles


def _action_of_several(found: Sequence[Scenario]) -> str:
    count = Counter(one.outcome for one in found)
    if count["no_default"] == len(found):
        return _without_default(found)
    steps = {
        "keep DDP's default": count["within"] + count["overlap"] + count["beyond_ddp"],
        "change the bucket sizes": count["resize"],
        "try compression": count["compress"],
        "measure more iterations": count["unclear"] + count["noisy"],
        "shard the model or use a smaller batch": count["too_large"],
        "compare ddp with other strategies": count["no_default"] + count["alone"],
    }
    said = join_words(f"{step} in {'all' if n == len(found) else f'{n:,}'}" for step, n in steps.items() if n)
    text = f"Of the {len(found):,} settings, {said}."
    if count["resize"]:
        text += " `mergewise recommend` prints the bucket sizes for your cluster."
    return text + (" With compression, check that the model still converges." if count["compress"] else "")


def rows(found: Sequence[Scenario]) -> list[Row]:
    """Returns a table row for each scenario. Of more than MAX_ROWS, it keeps those with the largest gains."""
    largest = sorted(found, key=lambda one: -one.saving(one.candidates[0]))[:MAX_ROWS]
    kept = set(map(id, largest))
    return [
        Row(one, duration(one.default.time_ns) if one.default else DASH, _cell(one, one.plain),
            _cell(one, one.compressed), _step(one))
        for one in found if id(one) in kept
    ]


def _cell(one: Scenario, among: Sequence[Candidate]) -> tuple[str, str, str]:
    if not among:
        return DASH, "", ""
    best = one.fastest_beating(one.default, among) or among[0]
    remarks = filter(None, (best.name + _with(best), _doubt(one, best), *best.estimates))
    return duration(best.time_ns), _change(one, best), "; ".join(remarks)


def _step(one: Scenario) -> str:
    if doubts.distrusted(one.cases):
        return "not to be trusted: run it again"
    if one.too_large:
        return f"does not fit; {_step_to_fit(one)}"
    plan = one.best_for_ddp
    resize = f"the buckets of {plan.name} ({_change(one, plan)})" if plan else ""
    if compressed := one.best_compressed:
        return f"try {compressed.compressor}" + (f", or use {resize}" if plan else "")
    return {
        "resize": f"use {resize}",
        "beyond_ddp": "keep DDP's default: DDP cannot run the faster plan",
        "unclear": "measure more iterations",
        "noisy": "measure more iterations",
        "no_default": "DDP's default has no time to compare with",
        "alone": "add strategies to compare",
    }.get(one.outcome, "keep DDP's default")
