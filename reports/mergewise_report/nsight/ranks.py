# SPDX-License-Identifier: Apache-2.0
"""Finds the ranks of a training in its exports, with their steps and process groups. A rank is a GPU of a process."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field

from mergewise_report.document import ResultError
from mergewise_report.nsight import steps
from mergewise_report.nsight.collectives import COMMUNICATOR, SIZE, Collective, collectives_of, is_nccl_call
from mergewise_report.nsight.database import KERNELS, Call, Export, Range, RangeIndex, Work
from mergewise_report.nsight.files import REPORTS, WITH_PAYLOADS
from mergewise_report.nsight.inferred_steps import infer_steps

_NCCL_RANGE = re.compile(r"nccl[A-Z:]|NCCL$|record_param_comms")
_RANKS = "No. of ranks"
_LAUNCHERS = (
    ("RANK", "WORLD_SIZE"),
    ("OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE"),
    ("PMI_RANK", "PMI_SIZE"),
    ("SLURM_PROCID", "SLURM_NTASKS"),
)


@dataclass
class Rank:
    export: Export
    process: int
    device: int
    collectives: dict[Work, Collective]
    communicators: list[dict[str, int]]  # These are the payloads of those whose creation was recorded.
    nccl_calls: list[Range]
    autograd_threads: set[int]
    steps: list[Range]
    possible_steps: list[str]
    inferred_from: str  # It is "" if NVTX ranges mark the steps.
    step_numbers: list[int] = field(default_factory=list)
    number: int | None = None


@dataclass
class Training:
    ranks: list[Rank]
    world_size: int | None
    notes: list[str] = field(default_factory=list)

    def groups(self) -> dict[int | None, tuple[str, int]]:
        """Returns each communicator's name and size. The size is 0 if it is unknown."""
        members = defaultdict(list)
        for rank in self.ranks:
            for communicator in {call.communicator for call in rank.collectives.values()} - {None}:
                members[communicator].append(rank.number or 0)
        if self.world_size == len(self.ranks):
            return {key: (str(sorted(ranks)), len(ranks)) for key, ranks in members.items() if len(ranks) > 1}
        sizes = {payload.get(COMMUNICATOR): payload[_RANKS] for rank in self.ranks for payload in rank.communicators}
        return {
            key: (f"communicator {index}" if len(members) > 1 else "", sizes.get(key, 0))
            for index, key in enumerate(members, 1)
        }


def training_in(exports: list[Export], step: str, world_size: int | None) -> Training:
    """`step` and `world_size` are what the user gave, if anything."""
    training = Training([rank for export in exports for rank in _ranks_in(export, step)], world_size)
    _number_ranks(training)
    _number_steps(training, step)
    if not any(call.bytes for rank in training.ranks for call in rank.collectives.values()):
        training.notes.append(f"NCCL's sizes and process groups are missing: {_why_no_sizes(training.ranks)}")
    return training


def _why_no_sizes(ranks: list[Rank]) -> str:
    """Asks for another export only if that can help."""
    with_calls = [rank.export for rank in ranks if rank.nccl_calls]
    if not with_calls:
        return "the profile has no NVTX ranges of NCCL's own calls, which carry them"
    if any(SIZE in (call.payload or {}) for rank in ranks for call in rank.nccl_calls):
        return "the profile does not show which of NCCL's calls each kernel serves"
    if any(export.file.suffix not in REPORTS and export.dropped_payloads() for export in with_calls):
        return f"`nsys export {WITH_PAYLOADS}` keeps them"
    return "this version of NCCL or nsys did not record them"


def _ranks_in(export: Export, step: str) -> list[Rank]:
    if export.has("CUPTI_ACTIVITY_KIND_GRAPH_TRACE"):
        raise ResultError(f"{export.file}: lacks the kernels of its CUDA graphs: record with `--cuda-graph-trace=node`")
    found = [rank for process in export.processes_with_kernels() for rank in _ranks_of_process(export, process, step)]
    if not found:
        raise ResultError(
            f"{export.file}: has no GPU kernels: record with `nsys profile --trace=cuda,nvtx`, and give "
            "`mergewise run` the option `--nvtx groups`"
        )
    # The workers of a data loader can use a GPU too.
    return sorted([rank for rank in found if rank.collectives] or found, key=lambda rank: (rank.device, rank.process))


def _ranks_of_process(export: Export, process: int, step: str) -> Iterator[Rank]:
    ranges, launched = export.ranges(process), export.launched(process)
    collectives = collectives_of(launched, ranges)
    # NCCL's ranges, and those that PyTorch puts around them, hold most launches of a job that mainly communicates.
    possible = steps.possible_steps(
        [span for span in ranges if not _NCCL_RANGE.match(span.name)], [call.start for call, _ in launched]
    )
    marks = steps.named_steps(ranges, step) if step else possible.get(next(filter(steps.is_step, possible), ""), [])
    names = [steps.plain_name(members[0].name)[:60] for family, members in possible.items() if "::" not in family]
    created = [span.payload for span in ranges if span.payload and _RANKS in span.payload]
    named = export.threads_named("pt_autograd")
    work = [task for _, task in launched] or export.work(process)
    for device in {task.device for task in work if task.table == KERNELS}:
        on_device = [(call, task) for call, task in launched if task.device == device]
        inferred = None if marks or step else infer_steps(on_device, named)
        own, evidence = inferred or (marks, "")
        yield Rank(
            export,
            process,
            device,
            {key: call for key, call in collectives.items() if key.device == device},
            [payload for payload in created if payload.get("CUDA device", device) == device],
            list(filter(is_nccl_call, ranges)),
            named or _second_threads(launched, own),
            own,
            names,
            evidence,
        )


def _second_threads(launched: list[tuple[Call, Work]], marks: list[Range]) -> set[int]:
    """Where threads have no names, autograd's is the one that shares a stream with the thread of the steps."""
    counts = Counter(
        (call.thread, task.stream) for call, task in launched if task.table == KERNELS and not task.is_nccl
    )
    return {
        thread
        for (thread, stream), count in counts.items()
        if marks and thread != marks[0].thread and counts[marks[0].thread, stream] and count > counts.total() / 10
    }


def _recorded_places(rank: Rank, alone: bool) -> list[tuple[int | None, int]]:
    """Returns the rank's number and the number of ranks by the launcher, by NCCL and by the file's name."""
    variables = rank.export.launcher_variables() if alone else {}
    by_launcher = [(variables.get(own), variables[size]) for own, size in _LAUNCHERS if variables.get(size, 0) > 1]
    largest = max(rank.communicators, key=lambda payload: payload[_RANKS], default={})
    named = re.search(r"rank[-_.]?([0-9]{1,7})", rank.export.file.name.lower()) if alone else None
    return [
        by_launcher[0] if by_launcher else (None, 0),
        (largest.get("Rank"), largest.get(_RANKS, 0)),
        (int(named[1]) if named else None, 0),
    ]


def _number_ranks(training: Training) -> None:
    ranks = training.ranks
    per_export = Counter(rank.export for rank in ranks)
    sources = list(zip(*(_recorded_places(rank, per_export[rank.export] == 1) for rank in ranks), strict=True))
    seen: dict[tuple[object, ...], Rank] = {}
    for rank, (number, _) in zip(ranks, sources[0], strict=True):
        events = (rank.export.host, rank.export.epoch, rank.process, rank.device, *list(rank.collectives)[-1:])
        if (twin := seen.setdefault(events if number is None else (number,), rank)) is not rank:
            raise ResultError(
                f"{twin.export.file} and {rank.export.file} are profiles of the same rank: give each "
                "rank of one run once"
            )
    distinct = (places for places in sources if len({number for number, _ in places} - {None}) == len(ranks))
    if recorded := next(distinct, None):
        for rank, (number, _) in zip(ranks, recorded, strict=True):
            rank.number = number
    elif len(ranks) > 1:
        for number, rank in enumerate(ranks):
            rank.number = number
        training.notes.append("the ranks are numbered in the order of their files and GPUs")
    least = max((rank.number or 0) + 1 for rank in ranks)
    if training.world_size and training.world_size < least:
        raise ResultError(f"--world-size {training.world_size}: the profiles show at least {least} ranks")
    size = max(size for places in sources for _, size in places)
    training.world_size = training.world_size or (size if size >= least else None)
    if not training.world_size and least == len(ranks) > 1:
        training.world_size = least
        training.notes.append(f"the {least} recorded ranks are taken for all: if the job has more, give --world-size")


def _number_steps(training: Training, step: str) -> None:
    first = training.ranks[0]
    # Steps that were found in different ways would not begin at the same point.
    if lacking := next((rank for rank in training.ranks if not rank.steps), None) or (
        len({rank.inferred_from for rank in training.ranks}) > 1
        and next(rank for rank in training.ranks if rank.inferred_from)
    ):
        examples = " or ".join(map(repr, lacking.possible_steps[:3]))
        remedy = (
            f"name the step's range with --step, such as {examples}"
            if examples
            else 'put each step into `torch.cuda.nvtx.range("step")`'
        )
        if step:
            raise ResultError(f"--step: {lacking.export.file} has no NVTX range {step!r}: {remedy}")
        training.notes.append(f"found no NVTX range of a step in {lacking.export.file}: {remedy}")
        for rank in training.ranks:
            rank.steps = []
        return
    if first.inferred_from:
        training.notes.append(f"no NVTX range marks a step, so the steps were inferred from {first.inferred_from}")
        if first.possible_steps:
            training.notes[-1] += f": if a range such as {first.possible_steps[0]!r} is one, name it with --step"
    else:
        training.notes.append(f"the steps are the NVTX ranges like {steps.plain_name(first.steps[0].name)[:60]!r}")
    numbers = [steps.own_numbers(rank.steps) for rank in training.ranks]
    shifts = [0 if all(numbers) else _steps_after(first, rank) for rank in training.ranks]
    for rank, own, shift in zip(training.ranks, numbers, shifts, strict=True):
        rank.step_numbers = own if own and all(numbers) else [i + shift - min(shifts) for i in range(len(rank.steps))]


def _steps_after(first: Rank, rank: Rank) -> int:
    """Returns how many steps later the rank's recording began. A step's last collective ends on all ranks at once."""

    def ends(of: Rank) -> list[tuple[int, int]]:
        index, places = RangeIndex(of.steps), {step.start: i for i, step in enumerate(of.steps)}
        return list(
            {
                places[around.start]: of.export.epoch + call.end
                for call in of.collectives.values()
                if (around := index.around(call.launched))
            }.items()
        )

    ours, theirs = ends(first), ends(rank)
    one_clock = rank.export is first.export or rank.export.host == first.export.host != ""
    if len(ours) < 2 or not theirs or (not one_clock and len(first.steps) == len(rank.steps)):
        return 0
    place, end = theirs[len(theirs) // 2]
    nearest, its_end = min(ours, key=lambda pair: abs(pair[1] - end))
    return nearest - place if abs(its_end - end) < (ours[-1][1] - ours[0][1]) / len(ours) / 4 else 0
