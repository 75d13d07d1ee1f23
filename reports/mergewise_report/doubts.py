# SPDX-License-Identifier: Apache-2.0
"""Puts a result's doubts into words: distrusted times, low power, uncertain plans and models that do not fit."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence

from mergewise_report import judgements, metrics
from mergewise_report.lists import listed
from mergewise_report.results import Case, Result
from mergewise_report.units import duration, join_words, plural, size


def distrusted(cases: Iterable[Case]) -> bool:
    return any(case.distrust and metrics.is_timed(case) for case in cases)


def qualified(conclusion: str, cases: Sequence[Case]) -> str:
    """Returns a conclusion about these cases, followed by the names of those that are distrusted."""
    return f"{conclusion} Do not trust {_whose(cases)}." if distrusted(cases) else conclusion


def _whose(cases: Sequence[Case]) -> str:
    """Names the distrusted times by their compressors or models, if those have no others, and else one by one."""
    timed = [case for case in cases if metrics.is_timed(case)]
    bad, good = [case for case in timed if case.distrust], [case for case in timed if not case.distrust]
    if not good:
        return "these times"
    namings: list[Callable[[Case], str]] = [
        lambda case: "the uncompressed cases" if case.compressor == "none" else case.compressor,
        lambda case: case.workload.title,
        lambda case: case.name,
        lambda case: case.full_name + " without compression" * (case.compressor == "none"),
        lambda case: (
            f"{case.full_name} on {case.workload.title} with {case.ranks_text}"
            + f" on {metrics.network_name(case)}" * bool(case.cluster)
        ),
    ]
    name = next((naming for naming in namings if set(map(naming, bad)).isdisjoint(map(naming, good))), namings[-1])
    if name is namings[-1] and len(bad) > 1:
        return f"{len(bad)} times of {listed(list(dict.fromkeys(case.workload.title for case in bad)), 3, ' and ')}"
    return f"the time{'s' * (len(bad) > 1)} of {listed(list(dict.fromkeys(map(name, bad))), 3, ' and ')}"


def distrust(result: Result) -> list[tuple[str, str, str]]:
    """Returns the kind, title and text of the warning about distrusted times. It is red only if they all are."""
    timed = [case for case in result.cases if metrics.is_timed(case)]
    counts = Counter(cause for case in timed for cause in case.distrust)
    if not counts:
        return []
    causes = [
        f"{count} of {plural(len(timed), 'case')} {judgements.CAUSES.get(cause, f'have the flag {cause}')}"
        for cause, count in counts.items()
    ]
    text = f"{join_words(causes)}, so {result.distrust_remedy or 'run again on an idle machine'}."
    if all(case.distrust for case in timed):
        return [("failure", judgements.DISTRUST, result.distrust_text or text)]
    return [("warning", f"Do not trust {_whose(timed)}:", text)]


def cautions(result: Result) -> list[tuple[str, str]]:
    """Returns the title and text of each other doubt. The advice and the rankings repeat what concerns them."""
    found = []
    if result.low_power:
        found.append(
            (
                "Too noisy to rank all plans.",
                "A difference of over 5 % may be hidden, so measure more iterations on an idle machine.",
            )
        )
    # Advice to shard already says what DDP would need.
    settings = result.advice.settings if result.advice else ()
    answered = {index for setting in settings if setting.outcome == "shard" for index in setting.cases}
    ran = [case for case in result.cases if case.status != "skipped"]
    if short := [case for case in ran if not case.fits and case.index not in answered]:
        first = short[0]
        found.append(
            (
                f"{len(short):,} of {plural(len(ran), 'case')} cannot fit into the GPU's memory.",
                f"{first.workload.title} with {first.name} {needs(first)}.",
            )
        )
    return found


def needs(case: Case) -> str:
    if case.memory is None:
        return "does not fit into the GPU's memory"
    needed, available = size(case.memory.needed_bytes), size(case.memory.available_bytes)
    return f"needs at least {needed} with Adam, and the GPU has {available}"


def uncertain_plans(section: metrics.Section) -> list[str]:
    """Returns one sentence on the plans that uncertain costs change, with the predictions that differ most."""
    found = []
    for row in section.rows:
        case, other = row.case, row.case.other_plan
        if other is None or case.plan is None or "plan_sensitive" not in case.flags:
            continue
        costs = (
            "the emulated link's nominal costs"
            if other.costs == "link"
            else f"costs at the {other.costs} end of their intervals"
        )
        found.append(
            (
                abs((other.predicted_ns or 0) - (case.predicted_ns or 0)),
                f"{row.name} has {plural(len(case.plan.groups), 'bucket')} "
                f"(predicted {duration(case.predicted_ns)}), but {costs} give {plural(other.buckets, 'bucket')} "
                f"(predicted {duration(other.predicted_ns)})",
            )
        )
    lead = f"{plural(len(found), 'uncertain plan')}{'. For example,' if len(found) > 1 else ':'}"
    return [f"{lead} {max(found)[-1]}."] if found else []
