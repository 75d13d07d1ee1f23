# SPDX-License-Identifier: Apache-2.0
"""Knows what each `method` of a result changed, so that a new release of Mergewise is not taken for a regression.

Each function returns the latest method, up to the result's own, that changed one aspect of a case.
"""

from enum import IntEnum

from mergewise_report.result_types import Case, Result

from mergewise_track.details import MinLatency
from mergewise_track.readers.config import Config
from mergewise_track.readers.mergewise_details import Profile


class Method(IntEnum):
    """The values of a result's `method`. Each is named for one of its changes.

    Before TIMED_OVERLAP, a `breakdown` has the means of two or three further steps. Under FIRST, it counts
    communication during compression as exposed, a diagnosis has its `stalled_ns` under `exposed_ns`, and the flag
    `machine_bound` means that the step differed from its prediction by more than 5 %.
    """

    FIRST = 1
    FITTED_LINES = 2
    FASTER_KERNELS = 3
    CLUSTER_MODEL = 4
    LANGUAGE_LOSS = 5
    PADDING_IN_PLACE = 6
    ZERO_WAITS = 7
    QUEUEING = 8
    OWN_PRIORITIES = 9
    OWN_OPERANDS = 10
    FSDP2_SCHEDULE = 11
    LATENCY_OF_EVERY_RATIO = 12
    TIMED_OVERLAP = 13
    OWN_CLOCKS = 14
    EAGER_PACE = 15
    ONE_SPEED = 16
    FEWEST_UNITS = 17


_PLANNED_BY_COSTS = ("horovod", "mg_wfbp", "omgs", "mergecomp", "tuned", "optimal", "saturation")
# A case of `fsdp` records these only if they differ from their defaults.
_FSDP2_OPTIONS = (
    "reshard_after_backward",
    "sync",
    "shard_ranks",
    "param_dtype",
    "reduce_dtype",
    "checkpointing",
    "unit_bytes",
    "prefetch",
    "reduce_scatter_buffers",
)
# From this rate on, OWN_PRIORITIES left a single GPU's emulated link as it was.
_FAST_NETWORK_GBPS = 100


def _latest(method: int, changes: dict[Method, object]) -> int:
    """Returns the latest change up to `method` whose condition is true."""
    return int(max((change for change, holds in changes.items() if holds and change <= method), default=Method.FIRST))


def _follows_costs(case: Case) -> bool:
    by_costs = (*_PLANNED_BY_COSTS, "robust", "priority", "deferred_gather")
    return case.strategy in by_costs or "tuned" in case.options.values()


def planner_of(case: Case, method: int, has_table: bool, beside_compute: bool = False) -> int:
    """The aspect is how the case gets its plan."""
    fits_a_line = case.strategy in ("mg_wfbp", "omgs") and has_table and case.options.get("costs") != "table"
    times_candidates = case.strategy == "mergecomp" and bool(case.probes)
    searches_the_model = case.strategy == "mergecomp" and not case.probes
    plans_beside_compute = case.strategy in _PLANNED_BY_COSTS and beside_compute
    changes: dict[Method, object] = {
        Method.FITTED_LINES: fits_a_line or times_candidates or plans_beside_compute,
        Method.ZERO_WAITS: case.strategy == "deepspeed" or searches_the_model,
        Method.QUEUEING: fits_a_line,
        Method.OWN_OPERANDS: times_candidates,  # It also shortened the timing of each candidate.
        # Since then, a search times each candidate once, and real layers and their overlap are timed more briefly.
        Method.TIMED_OVERLAP: case.probes or plans_beside_compute,
        # Since then, an emulated link is planned with its own costs, and a slowdown must show in most rounds.
        Method.ONE_SPEED: _follows_costs(case) and (case.link or beside_compute),
        Method.FEWEST_UNITS: case.strategy == "fsdp" and "tuned" in case.options.values(),
    }
    return _latest(method, changes)


def planner_beside_real_layers(case: Case, method: int) -> int:
    """The aspect is the calibrated costs that a plan on a GPU follows.

    QUEUEING added the time that a collective waits behind the layers, and OWN_PRIORITIES counts it only while one runs.
    """
    follows_costs = case.strategy in (*_PLANNED_BY_COSTS, "robust", "priority")
    follows_queueing = _follows_costs(case)
    changes: dict[Method, object] = {
        Method.LANGUAGE_LOSS: follows_costs,
        Method.QUEUEING: follows_queueing,
        Method.OWN_PRIORITIES: follows_queueing,
    }
    return _latest(method, changes)


def _holds_two_sms_alone(case: Case, config: Config) -> bool:
    """Whether one GPU emulates a slow link for this case, and nobody chose the number of thread blocks."""
    swept = dict(setting.split("=", 1) for setting in case.sweep.split() if "=" in setting)
    has_given_blocks = str(swept.get("max_ctas", config.nccl.get("max_ctas", 0))) != "0"
    if (case.running_ranks or case.ranks) != 1 or not case.link or has_given_blocks:
        return False
    return any(gbps and gbps < _FAST_NETWORK_GBPS for gbps in (case.link.gbps, config.link.get("gbps")))


def work_of(case: Case, result: Result, config: Config, profile: Profile | None) -> int:
    """The aspect is the work that a step executes."""
    on_gpus = bool(result.environment.get("gpu"))
    has_new_kernels = config.has_real_gemms or case.compressor != "none"
    sends_halves = case.plan is not None and "reduce_scatter" in case.plan.collectives
    pads = config.nccl.get("uneven_shards", "in_place") == "in_place" and not case.link
    slows_a_real_link = case.workload.slowed_link is not None and not case.link
    has_raised_priority = config.compute.get("priority") == "own" and case.strategy in ("fsdp", "horovod")
    changes: dict[Method, object] = {
        # It brought a faster kernel for norms and activations, and aligned the compressed messages.
        Method.FASTER_KERNELS: on_gpus and has_new_kernels,
        Method.LANGUAGE_LOSS: config.has_real_gemms and profile and profile.is_language_model(),
        # It changed how NCCL sends the halves of an uneven bucket, unless the config says how.
        Method.PADDING_IN_PLACE: on_gpus and pads and sends_halves,
        # These two changed the thread blocks of the waits that slow a real link.
        Method.ZERO_WAITS: on_gpus and slows_a_real_link,
        Method.QUEUEING: on_gpus and slows_a_real_link,
        # It changed the thread blocks of a slow emulated link, and the stream of FSDP2 and Horovod.
        Method.OWN_PRIORITIES: on_gpus and (_holds_two_sms_alone(case, config) or has_raised_priority),
        # Since then, the weights and the saved activations of real layers come from memory, and not from the cache.
        Method.OWN_OPERANDS: config.has_real_gemms,
        # It gave each thread block of a pass over memory one tile.
        Method.TIMED_OVERLAP: on_gpus and config.has_real_gemms,
        # Since then, each rank holds a collective by its own clock, and deducts what it overslept from the next one.
        Method.OWN_CLOCKS: case.link,
        # It added the traffic of PyTorch's kernels to real layers, and replaced the kernels of sparse messages.
        Method.EAGER_PACE: on_gpus and has_new_kernels,
        # Since then, a process decodes the messages of all the ranks that it stands for.
        Method.ONE_SPEED: case.has_stand_ins and case.compressor != "none",
    }
    return _latest(result.method, changes)


def min_latency_of(case: Case, result: Result) -> MinLatency:
    """Before LATENCY_OF_EVERY_RATIO, `min_latency` applied only to a link that needed slowing.

    It is no part of work_of(), because whether a link needs slowing can change from one night to the next.
    """
    if result.method < Method.LATENCY_OF_EVERY_RATIO or not case.workload.requested_comm_ratio:
        return ""
    if not (waits := case.workload.slowed_link) or not waits.latency_ns:
        return "unused"
    return "with_rate" if waits.ns_per_byte else "alone"


def work_of_steps(method: int, *, has_real_gemms: bool, on_gpus: bool, has_emulated_link: bool) -> int:
    """Like work_of(), for `mergewise_steps`, which did not exist before OWN_PRIORITIES.

    LATENCY_OF_EVERY_RATIO changed only the jobs that it fits anew, whose rows are never compared.
    """
    changes: dict[Method, object] = {
        Method.OWN_OPERANDS: has_real_gemms,
        Method.TIMED_OVERLAP: on_gpus and has_real_gemms,
        Method.EAGER_PACE: on_gpus and has_real_gemms,
        Method.OWN_CLOCKS: has_emulated_link,
    }
    return _latest(method, changes)


def work_of_calibration(method: int, *, beside_compute: bool, on_gpus: bool, has_emulated_link: bool) -> int:
    """Like work_of(), for a calibrated collective and the layers beside it. LANGUAGE_LOSS shortened those of a GPU."""
    changes: dict[Method, object] = {
        Method.LANGUAGE_LOSS: beside_compute and on_gpus,
        Method.OWN_OPERANDS: beside_compute,
        Method.TIMED_OVERLAP: beside_compute and on_gpus,
        Method.OWN_CLOCKS: has_emulated_link,
    }
    return _latest(method, changes)


def timeline_of(method: int) -> int:
    """The aspect is the recorded steps, which give the hidden share and the durations of the collectives.

    TIMED_OVERLAP records up to ten instead of three or four, and takes their medians instead of means.
    """
    return _latest(method, {Method.TIMED_OVERLAP: True})


def predictor_of(case: Case, result: Result, config: Config) -> int:
    """The aspect is the prediction of a measured step.

    OWN_PRIORITIES shortened each collective that starts while no layer of a GPU runs. TIMED_OVERLAP measures the cost
    of overlap without the forward pass. ONE_SPEED takes an emulated link's own costs, and times real layers once.
    """
    # DDP's default has too few of them for that to reach a threshold.
    is_default_ddp = case.strategy == "ddp" and not case.named_options
    has_queueing = result.environment.get("gpu") and config.has_real_gemms
    changes: dict[Method, object] = {
        Method.OWN_PRIORITIES: has_queueing and not is_default_ddp,
        Method.TIMED_OVERLAP: config.has_real_gemms,
        Method.ONE_SPEED: config.has_real_gemms or case.link,
    }
    return _latest(result.method, changes)


def _had_simple_schedule(case: Case, profile: Profile | None) -> bool:
    """Whether nothing in the job said that it is FSDP2. A cluster gives its profile a `param_dtype`."""
    has_default_options = case.options.keys().isdisjoint(_FSDP2_OPTIONS)
    describes_fsdp2 = case.cluster or (profile and profile.describes_fsdp2())
    return case.strategy == "fsdp" and has_default_options and not describes_fsdp2


def model_of(case: Case, result: Result, profile: Profile | None) -> int:
    """The aspect is how the case's times are modeled."""
    gathers_16_bits = case.strategy == "megatron" and case.gathered_dtype in ("bf16", "fp16")
    has_16_bit_layers = profile and profile.param_dtype in ("bf16", "fp16")
    is_bert_on_v100 = case.accelerator == "v100" and case.workload.name.startswith("bert")
    changes: dict[Method, object] = {
        Method.CLUSTER_MODEL: case.cluster,
        # Since then, Megatron's ranks update only their shards.
        Method.ZERO_WAITS: case.options.get("distributed_optimizer") == "true",
        # It corrected BERT's throughputs on the V100, and prices a half of an all-reduce by the other measured half.
        Method.QUEUEING: result.simulated and (is_bert_on_v100 or "costs_scaled" in case.flags),
        # Since then, 16-bit gathers slow compute by their own bytes, and a ranking keeps the safer of two plans.
        Method.OWN_PRIORITIES: result.simulated and case.cluster and (gathers_16_bits or result.verdict.clusters),
        Method.FSDP2_SCHEDULE: _had_simple_schedule(case, profile),
        Method.LATENCY_OF_EVERY_RATIO: min_latency_of(case, result) == "alone",
        # It added the traffic of PyTorch's kernels to layers in 16 bits, and refitted the compressors' costs.
        Method.EAGER_PACE: result.simulated and (has_16_bit_layers or "compression_modelled" in case.flags),
        # It added the loss to layers in 16 bits, and took some of their traffic from older GPUs.
        Method.FEWEST_UNITS: result.simulated and has_16_bit_layers,
    }
    return _latest(result.method, changes)
