# SPDX-License-Identifier: Apache-2.0
"""Runs the search of tune(): it measures the step and the all-reduce, plans candidates, and times them.

The search is a generator, and each `yield` lets the training loop run some steps. All ranks advance it together, at the
end of a backward pass. It may raise anywhere, because the driver passes errors on to all ranks.
"""

import statistics
import threading
import weakref
from collections.abc import Callable
from dataclasses import replace

from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, reduced
from mergewise_torch.attachment.guard import Guard
from mergewise_torch.attachment.setup import Outcome, Request
from mergewise_torch.attachment.support import FROZEN, STATELESS_HOOKS
from mergewise_torch.errors import BucketError
from mergewise_torch.ranks.group import TrainingRanks
from mergewise_torch.reducer_internals import SpareReducer
from mergewise_torch.search.candidate import Buckets, Candidate
from mergewise_torch.search.costs import all_reduce_costs
from mergewise_torch.search.memory import MemoryHeadroom
from mergewise_torch.search.model_info import DdpModelInfo, check_same_on_all_ranks
from mergewise_torch.search.planner import Profile, candidates, find_binary, profile_of
from mergewise_torch.search.readiness import (
    UNSAFE_ORDER,
    Readiness,
    gradient_stamps,
    has_unsafe_order,
    readiness_of,
    ready_order,
    ready_times,
)
from mergewise_torch.search.result import MessageOptions, SearchResult, choose_result, forced_result
from mergewise_torch.search.speedup import MIN_ROUNDS
from mergewise_torch.tuning.step_hooks import Step, StepHooks
from mergewise_torch.tuning.trial import Steps, T, Timed, Timing, trial

HookFor = Callable[[DistributedDataParallel], Guard]

PROBES = 3
COSTS_SHARE = 0.005  # the share of the search's time for measuring collectives
# The planner runs during a step. The ranks then wait this many seconds for it, far less than a collective's timeout.
PLANNER_WAIT = 5.0
PLANNER_WAITS = 6
MESSAGE_OPTIONS = MessageOptions(more="more steps")


def min_steps(request: Request, static: bool) -> int:
    """Returns the steps needed to warm up, probe, plan, install one candidate, and time it unless it is forced."""
    return (2 + static) + PROBES + 1 + (2 + static) + (0 if request.strategy else 2 * MIN_ROUNDS)


class Search:
    """The search without compression. It also implements the TrialHost protocol for its own trial."""

    def __init__(
        self,
        ddp: DistributedDataParallel,
        info: DdpModelInfo,
        step_hooks: StepHooks,
        ranks: TrainingRanks,
        request: Request,
    ) -> None:
        self._wrapper = weakref.ref(ddp)
        self._info, self._step_hooks, self._ranks, self._request = info, step_hooks, ranks, request
        self.guard: Guard | None = None  # the communication hook of the spare reducer
        self._hook = internals.comm_hook_name(ddp)
        self._headroom = MemoryHeadroom(info)
        self._has_built = False  # From then on the peak of memory includes our buckets.
        self._steps: list[Step] = []
        self._schedule: list[bool] = []
        self._discarded: list[int] = []  # the places in the schedule whose steps are being made again
        self._discards = 0
        self._sequence = self._run()
        self.steps_left = request.steps

    def _ddp(self) -> DistributedDataParallel:
        ddp = self._wrapper()
        assert ddp is not None  # The search runs only in its backward passes.
        return ddp

    def advance(self, steps: list[Step]) -> list[bool] | Outcome:
        """Takes the timestamps of the steps that were scheduled last, and returns the next schedule or the outcome."""
        self._info.clock.settle()
        if not self._has_built:
            self._headroom.note_peak()
        self._take(steps)
        if self._discarded:
            return [self._schedule[place] for place in self._discarded]
        try:
            self._schedule = next(self._sequence)
        except StopIteration as end:
            outcome: Outcome = end.value
            return replace(outcome, compiled=self._info.compiled)
        return self._schedule

    def _take(self, steps: list[Step]) -> None:
        """Keeps the steps, and notes the timed ones in which a rank compiled. Those do not count as steps."""
        gathered = self._ranks.gather((self._info.compiled, [step.compiled for step in steps]))
        compiled = [any(flags) for flags in zip(*(flags for _, flags in gathered), strict=True)]
        self._info.compiled = any(compiled) or any(is_compiled for is_compiled, _ in gathered)
        if not self._discarded:
            self._steps = list(steps)
        places = self._discarded or range(len(steps))
        for place, step in zip(places, steps, strict=True):
            self._steps[place] = step
        is_timed = isinstance(self._schedule, Timed)
        self._discarded = [place for place, flag in zip(places, compiled, strict=True) if flag and is_timed]
        self._discards += len(self._discarded)
        self.steps_left -= len(steps) - len(self._discarded)
        if self._discards > self._request.steps:
            raise BucketError(
                f"torch.compile compiled again in {self._discards} steps, which cannot be timed: call "
                "tune() once the shapes have settled"
            )

    def close(self) -> None:
        self._sequence.close()

    def _run(self) -> Steps[Outcome]:
        info, ranks, request = self._info, self._ranks, self._request
        check_same_on_all_ranks(info, ranks)
        if info.static:
            yield [False]  # With a static graph, DDP rebuilds its buckets one step later.
        readiness, step_ns = yield from self._probe()
        profile, options = self._profile(readiness, step_ns), info.options
        found = yield from self._plan(lambda: candidates(find_binary(), options, profile, request.strategy))
        result = yield from self._decide(found, profile, step_ns)
        return Outcome(result.caps, " ".join(filter(None, [result.text, self._method(), self._advice()])))

    def _probe(self) -> Steps[tuple[Readiness, float]]:
        """Measures when the gradients are ready in a step's last pass, and the time of the whole step."""
        info, ranks = self._info, self._ranks
        order: list[str] = []
        rows, totals = [], []
        with gradient_stamps(info) as stamps:
            for _ in range(PROBES):
                stamps.clear()
                yield Timed([False])
                if has_unsafe_order(info, ranks, stamps):
                    raise BucketError(UNSAFE_ORDER)
                sparse = {name for name, p in info.parameters.items() if p.grad is not None and p.grad.is_sparse}
                order = order or ranks.gather(ready_order(info, stamps, sparse))[0]
                if not order:
                    raise BucketError("all gradients are sparse, and DDP puts none of those into a bucket")
                *ready, end = ready_times(info, stamps, order, *self._steps[0].passes[-1])
                # The ranks begin a step when their batch is there, but end it together. So times count from the end.
                *early, span = ranks.smallest([*(end - time for time in ready), end])
                ready = [max(span - time, 0.0) for time in early]
                # What follows the last gradient here is DDP's wait for the network, which the planner predicts.
                rows.append([*ready, max(ready)])
                totals.append(self.timings()[0].step)
        return readiness_of(order, rows), statistics.median(totals)

    def _profile(self, readiness: Readiness, step_ns: float) -> Profile:
        seconds = COSTS_SHARE * self._request.steps * step_ns / 1e9
        costs = all_reduce_costs(self._info, self._ranks, seconds, parts=8, sent_as=STATELESS_HOOKS.get(self._hook))
        return profile_of(self._info, readiness, costs, self._ranks.size)

    def _decide(self, found: list[Buckets], profile: Profile, step_ns: float) -> Steps[SearchResult]:
        info, strategy = self._info, self._request.strategy
        measured = [Candidate(found[0], [step_ns], self.actual_bucket_sizes(False))]
        if len(found) > 1 and self.steps_left >= 2 + info.static + 2 * MIN_ROUNDS:
            measured = yield from trial(self, found, repr(measured[0].built), forced=strategy is not None)
        elif strategy is not None:
            yield from self.install_candidate(found[1])
            measured.append(Candidate(found[1]))
        if strategy is None:
            return self._ranks.run_on_rank0(lambda: choose_result(measured, info.own_caps, MESSAGE_OPTIONS))
        types = len({tensor["dtype"] for tensor in profile["tensors"]})
        return self._ranks.run_on_rank0(lambda: forced_result(measured, info.own_caps, strategy, types))

    def _method(self) -> str:
        made = self._request.steps - self.steps_left
        discards = f" and discarded {self._discards} in which a rank compiled" if self._discards else ""
        return (
            f"The search took {made} steps{discards}, and its times run from the forward pass to the reduced gradients."
        )

    def _plan(self, plan: Callable[[], T]) -> Steps[T]:
        """Runs the planner in a thread on rank 0, so that a slow planner delays neither a step nor a collective.

        The thread may outlive the search, so `plan` must not refer to the search or the model.
        """
        results: list[T | Exception] = []

        def work() -> None:
            try:
                results.append(plan())
            except Exception as error:
                results.append(error)

        def result() -> T | None:
            thread.join(PLANNER_WAIT)
            found = results[0] if results else None
            if isinstance(found, Exception):
                raise found
            return found

        thread = threading.Thread(target=work, name="mergewise-planner", daemon=True)
        if self._ranks.rank == 0:
            thread.start()
        to_spare = self._request.steps - min_steps(self._request, self._info.static)
        for _ in range(min(1 + to_spare, PLANNER_WAITS)):
            yield [False]
            if (found := self._ranks.run_on_rank0(result)) is not None:
                return found
        raise BucketError("the mergewise binary did not finish planning in time")

    def _advice(self) -> str:
        if self._info.finds_unused and not any(self._ranks.gather(self._step_hooks.saw_unused)):
            return (
                "find_unused_parameters is on, but no parameter was unused in these steps. If none ever is, turn "
                "it off (Trainer: ddp_find_unused_parameters=False), which saves an all-reduce in each step."
            )
        return ""

    @property
    def steps_to_install(self) -> int:
        return 3 + self._info.static

    def install_candidate(self, buckets: Buckets, hook_for: HookFor | None = None, hook_bytes: int = 0) -> Steps[None]:
        """Builds the spare reducer with these buckets. `hook_for` gives it a hook, which needs `hook_bytes`."""
        # A dense step is inserted between lossy ones only if that is needed to free memory.
        pause = [False] if hook_for is None or self._info.arguments["gradient_as_bucket_view"] else []
        if self._step_hooks.spare is not None:
            self._step_hooks.drop_spare()
            if pause:
                yield pause  # Gradients that are views of its buckets keep those alive until the next step.
        self._build(buckets.caps["bucket_cap_mb_list"], hook_for, hook_bytes)
        # The new reducer learns the ready order. The pause moves gradient views out of the buckets that rebuild()
        # frees.
        yield [True] * (1 + self._info.static) + pause
        self._ranks.gather(None)  # A rank that has failed must say so before the others begin another collective.
        assert self._step_hooks.spare is not None
        self._step_hooks.spare.rebuild()

    def _build(self, caps: list[float], hook_for: HookFor | None, hook_bytes: int) -> None:
        ddp = self._ddp()
        if not reduced.is_unchanged(ddp):
            raise BucketError(FROZEN)
        size = self._info.gradient_bytes + hook_bytes
        if not self._headroom.fits(size, self._ranks):
            raise BucketError(
                f"rank {self._ranks.rank} has no memory to spare for a second set of buckets "
                f"{'and the compressor ' if hook_for else ''}({size / 2**20:.0f} MiB)"
            )
        self._has_built = True
        self.guard = hook_for(ddp) if hook_for else None
        self._step_hooks.spare = SpareReducer(ddp, caps, self.guard.comm_hook if self.guard else None)

    def timings(self) -> list[Timing]:
        """Returns the last steps' times as the minimum over the ranks, which excludes the wait for a late batch."""
        between = self._info.clock.between
        totals = [sum(between(*stamps) for stamps in step.passes) for step in self._steps]
        tails = [between(step.first_gradient, step.passes[-1][1]) for step in self._steps]
        shortest = self._ranks.smallest([*totals, *tails])
        return [Timing(total, total - tail) for total, tail in zip(shortest, shortest[len(totals) :], strict=False)]

    def actual_bucket_sizes(self, of_candidate: bool) -> list[int]:
        spare = self._step_hooks.spare
        return self._ranks.run_on_rank0(
            spare.actual_bucket_sizes if of_candidate and spare else lambda: internals.built_buckets(self._ddp())
        )
