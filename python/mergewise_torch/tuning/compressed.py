# SPDX-License-Identifier: Apache-2.0
"""Runs the search of tune(compress=...), which decides whether compression is faster, and with which buckets.

The user's reducer stays dense, and the spare reducer has the compression hook. All dense steps are timed first, because
a dense step between compressed ones would cost the time that compression is meant to save. If compression is rejected,
the search continues without a compressor.
"""

import contextlib
from collections.abc import Iterator
from dataclasses import replace

import torch
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals
from mergewise_torch.attachment.attachment import Attachment
from mergewise_torch.attachment.guard import Guard
from mergewise_torch.attachment.setup import Outcome, Request
from mergewise_torch.compressing.feedback import FeedbackState
from mergewise_torch.errors import CompressionError
from mergewise_torch.heap import live_objects
from mergewise_torch.kernels import library
from mergewise_torch.quantized import Topology, nccl_memory, topology
from mergewise_torch.ranks.failure import backends_of
from mergewise_torch.ranks.group import TrainingRanks
from mergewise_torch.search.candidate import Buckets
from mergewise_torch.search.costs import main_type
from mergewise_torch.search.free_exchange import free_and_dense_ns
from mergewise_torch.search.model_info import DdpModelInfo, DdpOptions
from mergewise_torch.search.planner import DTYPES, Profile, candidates, compressed_candidates, find_binary
from mergewise_torch.search.result import compared, format_bucket_count, format_caps, format_ms
from mergewise_torch.search.speedup import MIN_ROUNDS, MIN_SPEEDUP, paired_speedup
from mergewise_torch.tuning.compression_costs import hook_peak_bytes, with_compression
from mergewise_torch.tuning.search import COSTS_SHARE, Search
from mergewise_torch.tuning.step_hooks import StepHooks
from mergewise_torch.tuning.trial import Steps, Timed, Timing, at_equal_work

# A smaller predicted speedup is within the performance model's error, and is not worth a lossy step.
MIN_PREDICTED_SPEEDUP = 0.05
# These strategies compress even if that is slower, as the systems in their papers do.
ALWAYS_COMPRESS = ("omgs", "mergecomp")
MAX_PLANS = 4
STEPS_BETWEEN_SYNCS = 100
MUST_GAIN = f"a lossy step has to gain {100 * MIN_PREDICTED_SPEEDUP:.0f} %"
CAVEAT = (
    "A faster step is not yet a faster training: compression is lossy, so compare the time to the same loss "
    "with a dense run."
)


def lossy_steps_text(steps: int, has_residuals: bool) -> str:
    text = "1 step was lossy" if steps == 1 else f"{steps} steps were lossy"
    return text + (", and the residuals go into the next dense step." if has_residuals else ".")


def _candidates(
    options: DdpOptions, profile: Profile, compressed: Profile | None, compressor: str, strategy: str | None
) -> tuple[list[Buckets], list[Buckets]]:
    binary = find_binary()
    dense = candidates(binary, options, profile, strategy)
    return dense, [] if compressed is None else compressed_candidates(binary, options, compressed, compressor, strategy)


class CompressedSearch(Search):
    def __init__(
        self,
        ddp: DistributedDataParallel,
        info: DdpModelInfo,
        step_hooks: StepHooks,
        ranks: TrainingRanks,
        request: Request,
        attachment: Attachment,
    ) -> None:
        super().__init__(ddp, info, step_hooks, ranks, request)
        assert request.compress is not None
        self._compress, self._compressor, self._traffic = request.compress, attachment.compressor, attachment.traffic
        self._topology: Topology | None = None
        self._baseline = "your buckets" if info.own_caps else "DDP's default"

    def _run(self) -> Steps[Outcome]:
        info, strategy = self._info, self._request.strategy
        yield from self._wait_for_start()
        if info.static:
            yield [False]
        with _loss_scaling() if info.compiled else _fp16_autocast_in(info.module, info.devices[0]) as seen:
            readiness, step_ns = yield from self._probe()
        profile = self._profile(readiness, step_ns)
        compressed = None
        if not (why_not := self._reason_not_to_compress(bool(seen), profile)):
            compressed = with_compression(
                profile, info, self._ranks, self._compress, COSTS_SHARE * self._request.steps * step_ns / 1e9
            )
        options, compressor = info.options, self._compress.settings.text
        dense, plans = yield from self._plan(lambda: _candidates(options, profile, compressed, compressor, strategy))
        if plans:
            best_ns = min(buckets.predicted_ns for buckets in dense)
            if strategy in ALWAYS_COMPRESS or plans[0].predicted_ns <= (1 - MIN_PREDICTED_SPEEDUP) * best_ns:
                outcome = yield from self._try(plans)
                if outcome.compressed:
                    return self._with_footer(outcome)
                why_not = outcome.text
                if self.steps_left < self.steps_to_install + 2 * MIN_ROUNDS:
                    return self._with_footer(replace(outcome, text=f"{why_not} It continues with {self._baseline}."))
            else:
                why_not = (
                    f"No step is compressed: the measured costs predict {format_ms(plans[0].predicted_ns)} with "
                    f"{compressor} and {format_ms(best_ns)} without, and {MUST_GAIN}."
                )
        result = yield from self._decide(dense, profile, step_ns)
        return self._with_footer(Outcome(result.caps, f"{why_not} {result.text}"))

    def _reason_not_to_compress(self, scales_loss: bool, profile: Profile) -> str:
        """All ranks must call it, and get the same answer. int8 and int4 need neither a scaler nor our kernels."""
        info, ranks, compress = self._info, self._ranks, self._compress
        if not compress.has_two_rounds and any(ranks.gather(scales_loss)) and compress.scaler is None:
            return (
                "No step is compressed, since the training runs under fp16 autocast, where an overflow would spoil "
                "the error feedback: pass its GradScaler as scaler=."
            )
        if main_type(info) not in DTYPES:
            return f"No step is compressed, since most gradients are {main_type(info)}, expected fp32, bf16 or fp16."
        if not compress.has_two_rounds:
            try:
                library.check_device(info.devices[0])
            except CompressionError as error:
                return self._first_reason(f"on rank {ranks.rank}, {error}")
            return self._first_reason("")
        hosts = ranks.gather(topology.this_host())
        try:
            self._topology = Topology.of(hosts, compress.settings.option("topology"))
        except ValueError as error:
            return f"No step is compressed: {error}."
        # Measuring the exchange opens connections, whose buffers NCCL never frees.
        free_ns, dense_ns = free_and_dense_ns(profile)
        if self._request.strategy not in ALWAYS_COMPRESS and free_ns > (1 - MIN_PREDICTED_SPEEDUP) * dense_ns:
            return (
                f"No step is compressed: the measured costs predict {format_ms(free_ns)} even with an exchange "
                f"that costs nothing and at most {format_ms(dense_ns)} without compression, and {MUST_GAIN}."
            )
        return self._reason_of_memory(hosts) if info.gpus and "nccl" in backends_of(ranks.group) else ""

    def _reason_of_memory(self, hosts: list[str]) -> str:
        info, ranks = self._info, self._ranks
        of_nccl = nccl_memory.connection_bytes(hosts, ranks.rank, info.gpus[0])
        size = of_nccl + info.gradient_bytes + hook_peak_bytes(info, self._compress, ranks.size, [], self._topology)
        fits = self._headroom.fits(size, ranks)
        return self._first_reason(
            ""
            if fits
            else (
                f"rank {ranks.rank} has no memory to spare for the {size / 2**20:.0f} MiB that this needs, "
                f"of which up to "
                f"{of_nccl / 2**20:.0f} MiB are NCCL's own buffers: set NCCL_MAX_P2P_NCHANNELS=2 to make those smaller"
            )
        )

    def _first_reason(self, own: str) -> str:
        reason = next(filter(None, self._ranks.gather(own)), "")
        return reason and f"No step is compressed: {reason.rstrip('.')}."

    def _wait_for_start(self) -> Steps[None]:
        for done in range(0, self._request.steps_to_wait, STEPS_BETWEEN_SYNCS):
            steps = min(self._request.steps_to_wait - done, STEPS_BETWEEN_SYNCS)
            self.steps_left += steps
            yield [False] * steps

    def _try(self, plans: list[Buckets]) -> Steps[Outcome]:
        """Times the compressed plans against dense steps. If compression is not faster, training returns to dense."""
        name, strategy = self._compress.settings.text, self._request.strategy
        if self.steps_left < self.steps_to_install - 1 + 2 * MIN_ROUNDS:  # Only a forced strategy allows so few steps.
            yield from self._install_final(plans[0])
            return self._kept(plans[0], self.actual_bucket_sizes(True), "There were too few steps to time it.")
        yield Timed([False] * MIN_ROUNDS)
        dense = self.timings()
        has_time_for = (self.steps_left - self.steps_to_install) // (self.steps_to_install + 1 + MIN_ROUNDS)
        # The most promising plan comes last, so that it need not be built again if it wins.
        tried = list(reversed(plans[: min(max(has_time_for, 1), MAX_PLANS)]))
        timings, built = [], []
        for plan in tried:
            timings.append((yield from self._time(plan)))
            built.append(self.actual_bucket_sizes(True))
        before, *times = at_equal_work(dense, *timings)
        over_last = [paired_speedup(times[-1], other).fraction for other in times]
        best = over_last.index(max(over_last)) if max(over_last) >= MIN_SPEEDUP else len(tried) - 1
        gain = paired_speedup(before, times[best], len(tried))
        against = f"{format_ms(gain.after)} against {format_ms(gain.before)} for the dense steps before"
        if strategy not in ALWAYS_COMPRESS and not (gain.low > 0 and gain.fraction >= MIN_SPEEDUP):
            self._step_hooks.drop_spare()
            self._compressor.use(None)
            lossy = lossy_steps_text(self._traffic.counters.lossy_steps, self._compress.has_residuals)
            return Outcome(
                {}, f"The training is dense again: with {name} a step took {against} ({compared(gain)}). {lossy}"
            )
        if best != len(tried) - 1:
            yield from self._install_final(tried[best])
        times_text = f"A step takes {against}, with {self._baseline} ({compared(gain)})."
        return self._kept(tried[best], built[best], times_text)

    def _time(self, plan: Buckets) -> Steps[list[Timing]]:
        yield from self._install_compressed(plan)
        # The hook allocates in its first step with new buckets. Without a step to spare, the trimmed mean drops it.
        yield Timed([True] * (MIN_ROUNDS + (self.steps_left > MIN_ROUNDS)))
        return self.timings()[-MIN_ROUNDS:]

    def _install_final(self, plan: Buckets) -> Steps[None]:
        yield from self._install_compressed(plan)
        if self.steps_left > 0:
            yield [True]  # The hook saves the buckets of its latest step, which were provisional so far.

    def _install_compressed(self, plan: Buckets) -> Steps[None]:
        hook_bytes = hook_peak_bytes(self._info, self._compress, self._ranks.size, plan.sizes, self._topology)
        yield from self.install_candidate(plan, self._hook_for, hook_bytes)

    def _hook_for(self, ddp: DistributedDataParallel) -> Guard:
        """All spare reducers share one state, and so the same residuals."""
        if self._compressor.hook is None:
            self._compressor.use(replace(self._compressor.new_hook(ddp, self._compress), has_room=True))
        self._expect_unused(self._info.finds_unused or self._info.static)
        return Guard(ddp, self._traffic, self._compressor.hook, ddp.static_graph)

    def _expect_unused(self, is_expected: bool) -> None:
        """The ranks confirm only a new bucket's allocations, so the search cannot wait until a parameter is unused."""
        if isinstance(state := self._compressor.state, FeedbackState):
            state.expect_unused(is_expected)

    def _kept(self, plan: Buckets, built: list[int], times_text: str) -> Outcome:
        self._expect_unused(False)
        hook, whose = self._compressor.hook, f"the plan of {self._request.strategy}, " if self._request.strategy else ""
        caveats = [f"{caveat[:1].upper()}{caveat[1:]}." for caveat in (hook.caveats if hook else [])]
        text = (
            f"Training with {self._compress.settings.text} and {whose}{format_bucket_count(built)}"
            f"{format_caps(plan.caps)}."
        )
        return Outcome(plan.caps, " ".join([text, times_text, CAVEAT, *caveats]), compressed=True)

    def _with_footer(self, outcome: Outcome) -> Outcome:
        return replace(outcome, text=" ".join(filter(None, [outcome.text, self._method(), self._advice()])))


@contextlib.contextmanager
def _loss_scaling() -> Iterator[set[bool]]:
    """Yields a set that is non-empty after the block if a GradScaler was updated in it.

    It replaces _fp16_autocast_in() under torch.compile, where a hook on the submodules would be compiled with them.
    """
    seen: set[bool] = set()
    before = _update_marks()
    yield seen
    seen.update(True for key, mark in _update_marks().items() if mark is not before.get(key))


def _update_marks() -> dict[int, object]:
    return {
        id(scaler): internals.update_mark_of(scaler)
        for scaler in live_objects(torch.amp.GradScaler)
        if scaler.is_enabled() and internals.scale_of(scaler) is not None
    }


@contextlib.contextmanager
def _fp16_autocast_in(model: torch.nn.Module, device: torch.device) -> Iterator[set[bool]]:
    """Yields a set that becomes non-empty once any submodule of the model is trained under fp16 autocast."""
    parts = {id(module) for module in model.modules()}
    seen: set[bool] = set()

    def look(module: torch.nn.Module, _inputs: object) -> None:
        if (
            id(module) in parts
            and torch.is_grad_enabled()
            and torch.is_autocast_enabled(device.type)
            and torch.get_autocast_dtype(device.type) == torch.float16
        ):
            seen.add(True)

    # The hook is global, so that copies of the model do not get it.
    with torch.nn.modules.module.register_module_forward_pre_hook(torch.compiler.disable(look)):
        yield seen
