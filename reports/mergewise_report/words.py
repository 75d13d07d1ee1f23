# SPDX-License-Identifier: Apache-2.0
"""What the numbers say, as sentences: banners, flags. Plain text, escaped by the page."""

from dataclasses import dataclass

from mergewise_report import compression, doubts, gpu, metrics, slow_hosts, untimed
from mergewise_report.results import Case, Result
from mergewise_report.units import duration, join_words, number, percent, plural
from mergewise_report.verdict import Needs

FLAGS = {
    "link_emulated": "emulated link",
    "one_host": "one host, no network",
    "one_rank": "one rank, nothing sent",
    "virtual_clock": "virtual times, not verified",
    "throttled": "GPU throttled",
    "faster_than_eager": "computes far faster than eager PyTorch",
    "too_large_to_train": "batch too large to train",
    "oversubscribed": "more threads than CPUs",
    "sending_is_compute": "sending competes with compute",
    "host_bound": "GPU waited for its host",
    "machine_bound": "machine-bound",
    "unstable": "warm-up never settled",
    "drift": "time drifted",
    "stalled_steps": "some steps stalled",
    "mispredicted": "its plan follows a wrong prediction",
    "untypical_timeline": "its hidden share is from an untypical step",
    "other_link_costs": "its plan assumes other costs of collectives",
    "other_compressor_costs": "its plan assumes other compressor costs",
    "few_samples": "few samples",
    "sends_more": "sends more than no compression",
    "compression_modelled": "compression costs are modeled",
    "costs_measured": "collective costs are measured",
    "costs_scaled": "collective costs are scaled, not measured",
    "search_cut_short": "its search ran out of time",
    "search_limit": "its search for the optimum reached its limit",
    "plan_sensitive": "plan depends on uncertain costs",
    "zero_waits_left_out": "ZeRO's waits and its all-gather are left out",
    "needs_mixed_precision": "not ranked, because 16-bit weights need mixed precision",
    "rounds_gradients": "not ranked, because it rounds the gradients to 16 bits",
    "sends_each_micro_batch": "communicates in each micro-batch",
    "gather_not_counted": "not ranked, because its time leaves out the all-gather",
    "exceeds_memory": "does not fit into the GPU's memory",
}
ACTIVITIES = {
    "compute": "compute",
    "pack": "pack and compress",
    "update": "update",
    "transfer": "transfer",
    "wait": "wait for a rank",
    "idle": "idle",
}


@dataclass(frozen=True)
class Banner:
    kind: str  # caution (folded) | warning | failure
    title: str
    text: str
    topic: str = ""  # It stands for the title where the title's remark would say nothing.

    @property
    def brief(self) -> str:
        """Its part of the one line that has all warnings."""
        return self.topic or self.title.rstrip(".:")


def flag_words(flag):
    return FLAGS.get(flag, flag.replace("_", " "))


def common_flags(section):
    """The flags of every case that ran, which are said once and not in each row."""
    ran = [row.case for row in section.rows if row.case.status != "skipped"]
    return [flag for flag in ran[0].flags if all(flag in case.flags for case in ran)] if len(ran) > 1 else []


def notes(row, simulated=False, common=()):
    """Short remarks for a row of the table: its status and flags in words."""
    case = row.case
    found = []
    if case.status == "failed":
        found.append("failed verification")
    elif case.status == "skipped":
        found.append("skipped")
    elif case.status == "partial":
        count = len(case.samples_ns)
        found.append(f"stopped early after {plural(count, 'sample')}" if count else "not measured")
    elif not simulated and not case.verified and not metrics.is_timed(case):
        found.append("not verified, so no timing")
    for flag in (flag for flag in case.flags if flag not in common):
        if flag != "few_samples" or not metrics.is_timed(case):
            found.append(flag_words(flag))
        elif case.status != "partial":
            found.append(f"only {plural(case.summary.count or 0, 'sample')}")
    if note := gpu.launch_note(case):
        found.append(note)
    if case.gemm_convolutions:
        found.append(f"{plural(case.gemm_convolutions, 'convolution')} without cuDNN")
    if case.not_used:
        found.append(case.not_used)
    if more := compression.excess(case):
        found.append(f"sends {percent(more)} more than no compression")
    found += _about_plan(case)
    return found


def _about_plan(case):
    """What sets a plan apart from groups that are sent when they are ready."""
    found = []
    if not case.within_optimal:
        text = "overlaps with the next forward pass"
        if case.gap is not None and case.gap < 0:
            text += f", {percent(-case.gap)} below the optimum of plans that do not"
        found.append(text)
    if case.row.needs == Needs.NO_CLIPPING:
        found.append("not for DDP: it updates bucket by bucket, which rules out clipping by the global norm")
        if case.compressor != "none":
            found.append("no runtime of ours follows such a compressed plan")
    elif case.runs_with_defer_updates:
        found.append("DDP follows it only with the experimental call mergewise.defer_updates, which can clip")
    elif case.row.needs == Needs.OTHER_RUNTIME:
        found.append("not for DDP: it needs another runtime, which can clip by the global norm")
    if case.row.switches_text:
        found.append(f"with {case.row.switches_text}")
    if case.row.tuned:
        found.append(f"tuned {case.row.tuned_text}")
    if case.strategy == "horovod":
        found.append("emulates a rule that decides at run time")
    if case.probes:
        found.append(f"tried {plural(len(case.probes), 'plan')}")
    return found


def scope(compressor):
    """What a section is about, on a page with several compressors."""
    return "Without compression" if compressor == compression.DENSE else f"With {compressor}"


def observation(section):
    """What recording the spans cost, and how well it knows clocks; "" if not known."""
    splits = [r.case.breakdown for r in section.timed if r.case.breakdown]
    observers = [abs(s.observer_ns) for s in splits if s.observer_ns is not None]
    errors = [s.clock_error_ns for s in splits if s.clock_error_ns is not None]
    text = ""
    if observers:
        text += f"Recording the timeline changed the median by at most {duration(max(observers))}. "
    if errors:
        text += f"The split into wait and transfer is accurate to {duration(max(errors))}, the clock error."
    return text.strip()


def reasons(section):
    """(names, what happened, why) of the cases that are not ok; the same reason is given once."""
    words = {"partial": "stopped early", "failed": "failed verification", "skipped": "skipped"}
    found = {}
    for row in section.rows:
        if row.case.status != "ok":
            why = row.case.reason or "no reason given"
            found.setdefault((words[row.case.status], why), []).append(row.name)
    return [(join_words(names), what, why) for (what, why), names in found.items()]


def banners(result):
    """What a reader must know before any number of this result."""
    found = [Banner(*doubt) for doubt in doubts.distrust(result)]
    found += [Banner("caution", *doubt) for doubt in doubts.cautions(result)]
    if result.simulated:
        found.append(
            Banner(
                "caution",
                "Simulated.",
                "Nothing was measured. Every time on this page is a prediction of the performance model.",
            )
        )
    failed = [c for c in result.cases if c.status == "failed"]
    if failed:
        found.append(
            Banner(
                "failure",
                f"{plural(len(failed), 'case')} failed verification.",
                "The reduced gradients were wrong, so no timing of "
                f"{'it is' if len(failed) == 1 else 'them is'} shown.",
            )
        )
    if not result.complete:
        found.append(
            Banner(
                "caution",
                "This run is not complete.",
                f"It contains {plural(len(result.cases), 'case')}. Some requested cases are "
                "missing or were stopped early.",
            )
        )
    found += [Banner("caution", *reason) for reason in untimed.reasons(result)]
    timed = untimed.timed_part(result)
    found += [Banner("caution", *finding) for finding in slow_hosts.banners(timed)]
    found += _link_banner(timed)
    found += _pinned_banner(timed)
    found += _flag_banners(timed)
    found += _excess_banners(result)
    return found


def _pinned_banner(result: Result) -> list[Banner]:
    if result.repeats:
        return [Banner("caution", "Plans are repeated.", f"The plans and costs are those of the run of {result.repeats}. The times are new.")]
    calibrated = {calibration.profile for calibration in result.calibrations}
    given = {case.profile for case in result.cases if "profile" in result.workload_keys}
    pinned = any(
        key in given - calibrated and isinstance(profile, dict) and profile.get("all_reduce")
        for key, profile in result.profiles.items()
    )
    text = "Its costs are pinned, so a busy machine cannot change the plans. The step times were measured."
    # The section on costs always says so. Only a reader who must doubt the times needs it at the top.
    is_doubted = any(case.distrust for case in result.cases)
    return [Banner("caution", "Plans come from a stored profile.", text)] if pinned and is_doubted else []


def _excess_banners(result: Result) -> list[Banner]:
    found: dict[str, list[tuple[float, int]]] = {}
    simulated: dict[str, int] = {}
    for case in result.cases:
        if "sends_more" in case.flags:
            simulated[case.compressor] = min(case.ranks or 1, simulated.get(case.compressor, case.ranks or 1))
        if more := compression.excess(case):
            found.setdefault(case.compressor, []).append((more, case.ranks or 1))
    return [
        Banner(
            "caution",
            f"{compressor} sends more than no compression.",
            f"With {plural(ranks, 'rank')}, each sends up to {percent(more)} more bytes than with uncompressed gradients.",
        )
        for compressor, (more, ranks) in zip(found, map(max, found.values()))
    ] + [
        Banner("caution", f"{compressor} sends more than no compression.", f"It does with {plural(ranks, 'rank')} or more.")
        for compressor, ranks in simulated.items()
    ]


def _network_banner(cases: list[Case]) -> Banner:
    networks = dict.fromkeys(", ".join([case.cluster, *metrics.rate_and_latency(case)]) for case in cases)
    return Banner(
        "caution",
        "Modeled networks, not measured ones.",
        f"Each collective ran among the running processes, and ended no sooner than it would on: {'; '.join(networks)}. "
        "The predictions use the same model, so their agreement says nothing about a real network."
        + " A process decodes only the messages that it really gets, and no further rank is late."
        * any(case.has_stand_ins for case in cases),
    )


def _link_banner(result):
    if named := [c for c in result.cases if c.is_on_named_network]:
        return [] if result.simulated else [_network_banner(named)]
    links = [c.link for c in result.cases if c.link is not None]
    alone = {c.ranks for c in result.cases if c.has_stand_ins}
    if not links and not any("link_emulated" in c.flags for c in result.cases):
        return []
    settings = []
    for link in links:
        text = f"{duration(None if link.a_us is None else link.a_us * 1e3)} latency"
        text += f", {number(link.gbps)}\u00a0Gbit/s"
        if text not in settings:
            settings.append(text)
    if len(settings) > 3 and len({link.a_us for link in links}) == 1 and all(link.gbps for link in links):
        rates = sorted(link.gbps for link in links)
        settings = [f"{settings[0].partition(', ')[0]}, {number(rates[0])} to {number(rates[-1])}\u00a0Gbit/s"]
    total = sum(link.collectives or 0 for link in links)
    overran = sum(link.overran or 0 for link in links)
    kept = f"{overran:,} of {plural(total, 'collective')} took longer than the emulated link allows."
    return [
        Banner(
            "caution",
            f"Emulated link{': ' + '; '.join(settings) if settings else ''}.",
            "A timer delays each collective until its modeled time has passed. "
            "The times show what such a link would do. The predictions use the same model, so their "
            "agreement says nothing about a real network."
            + "".join(
                f" One GPU emulates {plural(ranks, 'rank')}, so the compute slowdown from overlap "
                "is synthetic."
                for ranks in sorted(alone)
            )
            + (f" {kept}" if total else ""),
        )
    ]


def _flag_banners(result):
    """One banner for each flag that puts a result in doubt, with the cases it concerns."""
    texts = {
        "compression_modelled": (
            "Compression costs are modeled",
            "No costs were given for the compressor. They come from the launches and bytes of our kernels on the "
            "accelerator, and were not measured.",
        ),
        "costs_scaled": (
            "Collective costs are scaled, not measured",
            "The cluster has no measurement of a collective at this size or number of ranks. Its cost comes from the "
            "formulas, scaled to the nearest measurement.",
        ),
        "plan_sensitive": (
            "Plan depends on uncertain costs",
            "The strategy makes another plan within the uncertainty of the calibrated costs, so the next run may differ. "
            "Its section has the two predictions that differ most.",
        ),
        "one_host": ("One host, no network", "All ranks ran on one host, so no data crossed a network."),
        "one_rank": ("One rank, nothing sent", "There is no verdict on the strategies. Start more ranks, or let one GPU "
                     "emulate its peers with the config one_gpu."),
        "virtual_clock": ("Virtual times", "An emulated GPU modeled these times and computed nothing, so no case is verified."),
        "throttled": ("GPU throttled", "Power or heat lowered a GPU's clocks. Slower compute hides more communication."),
        "faster_than_eager": (
            "Compute is far faster than eager PyTorch",
            "It takes less than two thirds of the modeled time for this GPU. The replay launches from C++ and has no "
            "optimizer, so a training may hide more communication and gain less.",
        ),
        "too_large_to_train": (
            "The batch is too large to train",
            "The replay fits into the GPU's memory. A training also keeps its activations and Adam's state, and by our "
            "estimate would not fit.",
        ),
        "oversubscribed": (
            "More threads than CPUs",
            "The ranks competed for CPUs. Times are longer and noisier than with a CPU for each thread.",
        ),
        "host_bound": (
            "The GPU waited for its host",
            "Enqueueing a step took about as long as its compute, so the host set the pace. That wait hides no "
            "communication. Use a larger batch, and give each rank two CPUs.",
        ),
        "sending_is_compute": (
            "Sending is mostly compute",
            "The collectives need the cores that also run the layers, and wait little for the link. Overlap therefore "
            "gains little.",
        ),
        "machine_bound": (
            "Machine-bound",
            ("Collectives that were slower than the emulated link cost more than 5 % of the step. "
             if any(c.link and c.link.overrun_ns is not None for c in result.cases) else
             "The time differs from the prediction by more than 5 %, although the link was emulated. ")
            + "These cases measured this machine, not the link.",
        ),
        "mispredicted": (
            "The plan follows a wrong prediction",
            "The prediction that chose the buckets missed the step by over 10 %, so better ones may exist.",
        ),
        "stalled_steps": (
            "Some steps stalled",
            "The mean step is at least 10 % longer than the median shown. Look for lost packets or a busy host.",
        ),
        "untypical_timeline": (
            "A hidden share may be off",
            "It comes from the steps that were recorded for the timeline, and those were unlike the timed ones or each other.",
        ),
        "other_link_costs": (
            "Plans assume other costs of collectives",
            "The collectives took far more or far less time than their stored costs say. To plan for this link, "
            "measure its costs again.",
        ),
        "other_compressor_costs": (
            "Plans assume other compressor costs",
            "The compressor took at least twice or at most half the time that its given costs say, so other buckets may "
            "be faster.",
        ),
        "search_cut_short": (
            "A search for the buckets ended early",
            "It may have missed better ones. A large --budget gives it more time.",
        ),
        "drift": ("Time drifted", "The step time rose or fell during the measurement, by more than its noise explains."),
        "unstable": (
            "Warm-up never settled",
            "Successive blocks still differed by more than 1 % when measuring began.",
        ),
        "few_samples": (
            "Few samples",
            "Fewer than 10 iterations were measured; intervals are wide or missing.",
        ),
    }
    found = []
    ran = [c for c in result.cases if c.status != "skipped"]
    if any((c.ranks or 1) > 1 and c.row.efficiency for c in ran):
        del texts["one_rank"]  # It is the base of the efficiency.
    for flag, (title, text) in texts.items():
        count = sum(flag in c.flags for c in ran)
        if count:
            concerned = "all cases" if count == len(ran) else f"{count} of {plural(len(ran), 'case')}"
            found.append(Banner("caution", f"{title} ({concerned}).", text, title if count == len(ran) else ""))
    return found
