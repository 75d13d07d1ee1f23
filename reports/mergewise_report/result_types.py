# SPDX-License-Identifier: Apache-2.0
"""Holds a result as immutable values, which are the same for files of every release."""

from bisect import bisect_left
from dataclasses import dataclass, field
from typing import Any

from mergewise_report import causes, gpu, judgements, wire
from mergewise_report.advice import Advice
from mergewise_report.host_records import HostRecords
from mergewise_report.predicted_parts import PredictedParts
from mergewise_report.rows import CaseRow
from mergewise_report.spans import Span
from mergewise_report.stored_labels import Communicator
from mergewise_report.units import NBSP, plural, rate
from mergewise_report.verdict import Needs, Verdict

DEFAULT_NAME = "DDP's default"


@dataclass(frozen=True)
class SlowedLink:
    factor: float  # The message that the ratio counts takes so many times as long.
    latency_ns: float
    ns_per_byte: float


@dataclass(frozen=True)
class Workload:
    name: str
    batch: int | None
    times: str
    times_from: str
    tensors: int | None
    bytes: int | None
    forward_ns: float | None
    backward_ns: float | None
    grad_dtype: str = "fp32"
    comm_ratio: float | None = None  # The job had this ratio of one all-reduce to its backward pass.
    requested_comm_ratio: float | None = None
    time_scale: float | None = None  # The simulated layer times were multiplied by it, to reach that ratio.
    ratio_of: str = ""  # The ratio counts the message of this compressor, which thus has a job of its own.
    slowed_link: SlowedLink | None = None
    link_gbps: float | None = None  # The rate of its link with any waits, if it was measured at a ratio.
    link_latency_ns: float | None = None  # and the latency
    accumulation: int | None = None  # the micro-batches of a step

    @property
    def link_rate_text(self) -> str:
        return f"{rate(self.link_gbps)}{NBSP}Gbit/s" if self.link_gbps else ""

    @property
    def rate_factor(self) -> float | None:
        """The factor of a link that got another rate, and not just a longer latency."""
        return self.slowed_link.factor if self.slowed_link and self.slowed_link.ns_per_byte else None

    @property
    def title(self) -> str:
        return (
            self.name
            + (f" at ratio {self.requested_comm_ratio:g}" if self.requested_comm_ratio else "")
            + (f" of {self.ratio_of}" if self.ratio_of not in ("", "none") else "")
        )


@dataclass(frozen=True)
class Summary:
    count: int | None
    median_ns: float | None
    low_ns: float | None
    high_ns: float | None
    confidence: float | None
    mean_ns: float | None
    min_ns: float | None
    p95_ns: float | None
    p99_ns: float | None


@dataclass(frozen=True)
class Breakdown:
    iteration_ns: float | None
    labels_ns: dict[str, float | None]
    busy_ns: float | None
    exposed_ns: float | None
    hidden_ns: float | None
    observer_ns: float | None
    clock_error_ns: float | None = None
    hidden_fractions: tuple[float, ...] = ()  # the hidden share of each recorded step


@dataclass(frozen=True)
class Link:
    a_us: float | None
    gbps: float | None
    collectives: int | None
    overran: int | None
    ranks: int | None = None  # The link stands for a ring of this many ranks.
    overrun_ns: float | None = None


@dataclass(frozen=True)
class Plan:
    groups: tuple[int, ...]
    group_bytes: tuple[int | None, ...]
    hash: str
    collectives: tuple[str, ...] = ()  # in the order in which they are first sent
    schedule: str = ""  # It encodes `sends` and `chunking`, and is "" if each bucket is sent whole when ready.
    # These three are as the file has them. A plan has either `sends`, or one `collective` for all buckets.
    collective: str = field(default="", compare=False)
    sends: tuple[dict[str, Any], ...] = field(default=(), compare=False)
    chunking: dict[str, int] | None = field(default=None, compare=False)

    @property
    def is_plain(self) -> bool:
        return not self.schedule and "reduce_scatter" not in self.collectives


@dataclass(frozen=True)
class Probe:
    """A plan that a searching strategy tried, and its time, measured or predicted."""

    ends: tuple[int, ...]
    iteration_ns: float | None


@dataclass(frozen=True)
class Case:
    workload: Workload
    strategy: str
    options: dict[str, Any]
    compressor: str
    ranks: int | None  # the size of the job
    status: str
    reason: str
    verified: bool
    plan: Plan | None
    profile: str
    samples_ns: tuple[float, ...]
    warmup_ns: tuple[float, ...]
    summary: Summary | None
    stopped: str
    predicted_ns: float | None
    optimal_ns: float | None
    gap: float | None
    prediction_error: float | None
    compute_alone_ns: float | None
    communication_cost_ns: float | None
    tax_ns: float | None
    breakdown: Breakdown | None
    link: Link | None
    spans: tuple[Span, ...]
    predicted_spans: tuple[Span, ...]
    flags: tuple[str, ...]
    cluster: str = ""
    accelerator: str = ""
    gbps: float | None = None
    one_node: bool = False  # Such a case does not use the network, whose rate it keeps in `gbps`.
    probes: tuple[Probe, ...] = ()
    compression: wire.Compression | None = None
    account: gpu.Account | None = None
    launches: gpu.Launches | None = None
    gemm_convolutions: int | None = None
    cudnn_convolutions: int = 0
    convolution_launch: str = ""
    pace: tuple[float, ...] | None = None  # The eager host's ns for a tensor in each pass, and for a collective.
    unpaced_ns: float | None = None  # The step without communication and without that host.
    precision: str = ""  # of real GEMMs on a GPU; "" if the case does not record it
    communicator: Communicator = Communicator()
    compressor_id: str = "none"  # It is `compressor` without its options.
    named_options: dict[str, Any] | None = None  # The options that the config sets. Older results lack them.
    collectives_ns: float | None = None  # A step's collectives, without the waits for other ranks.
    slowed_by_ns: float | None = None  # A slowed link waited for this part of them.
    within_optimal: bool = True  # If false, the plan overlaps the next forward pass, and may beat `optimal`.
    sweep: str = ""  # The case ran with this setting of `nccl_sweep`.
    not_used: str = ""
    topology: str = ""  # It is "flat" or "hierarchical" for int8 and int4.
    host_records: HostRecords = HostRecords()
    diagnosis: causes.Diagnosis | None = None
    row: CaseRow = field(default_factory=CaseRow)  # Regression tracking reads only its label.
    distrust: tuple[str, ...] = ()  # The times are not trusted for these causes.
    other_plan: judgements.OtherPlan | None = None
    memory: judgements.Shortfall | None = None
    predicted_parts: PredictedParts | None = None
    corrected_ns: float | None = None  # Its step at one speed of the machine.
    corrected_margin: float | None = None  # Half of that step's 95 % interval, as a logarithm.
    latency_us: float | None = None
    bucket_latency_ns: float | None = None  # A bucket pays this beside the layers, on its job's network.
    sent_bytes: float | None = None
    compression_ns: float | None = None  # A simulation predicts this time for compression.
    bound_ns: float | None = None  # No plan of these messages is predicted to be faster.
    gathered_dtype: str = ""  # Its plan gathers shards in this type, so the bound does not hold for it.
    running_ranks: int | None = None  # These processes ran, and stood for `ranks`. A simulation has none.
    measured_ranks: tuple[int, ...] = ()  # The times of its cluster were measured on these.
    # These two only serve to make the row of an older result.
    updates_by_bucket: bool = False
    tuned: dict[str, Any] = field(default_factory=dict)
    index: int = field(default=0, compare=False)  # It is the case's place in the file.
    # These are the result's verdicts against other cases, by their index.
    verdicts: dict[int, str] = field(default_factory=dict, compare=False, repr=False)

    @property
    def is_default(self) -> bool:
        """Whether the case has DDP's default buckets, with any compressor."""
        return self.row.is_default

    @property
    def name(self) -> str:
        """The one name that pages and figures have for the case's strategy."""
        return DEFAULT_NAME if self.is_default else self.row.label

    @property
    def full_name(self) -> str:
        return self.name if self.compressor == "none" else f"{self.name} with {self.compressor}"

    @property
    def is_on_named_network(self) -> bool:
        """Whether its collectives were held to the times of a described network, or it predicts such a case."""
        return "link_emulated" in self.flags and bool(self.cluster)

    @property
    def has_stand_ins(self) -> bool:
        """Whether fewer processes ran than the job has ranks."""
        return bool(self.running_ranks and self.ranks and self.running_ranks < self.ranks)

    @property
    def ranks_text(self) -> str:
        return f"{plural(self.ranks or 1, 'rank')}" + f" ({self.running_ranks} running)" * self.has_stand_ins

    @property
    def is_plain(self) -> bool:
        """Whether the case only chooses buckets of uncompressed gradients."""
        return self.compressor == "none" and self.plan is not None and self.plan.is_plain

    @property
    def runs_with_defer_updates(self) -> bool:
        """Whether it has a plan of the built-in `deferred_gather` that defers something."""
        return self._defer_updates_provides(self.row.needs)

    def needs_remark(self, needs: Needs) -> str:
        """Returns the tag of the case's strategy in a table. `needs` is the most that its plans there need."""
        return "needs defer_updates" if self._defer_updates_provides(needs) else needs.remark

    def _defer_updates_provides(self, needs: Needs | None) -> bool:
        return self.strategy == "deferred_gather" and not self.row.replaces_built_in and needs == Needs.OTHER_RUNTIME

    @property
    def fits(self) -> bool:
        return "exceeds_memory" not in self.flags

    @property
    def is_ranked(self) -> bool:
        """False if its time leaves out communication, if its job lacks mixed precision, or if it rounds gradients."""
        return {"gather_not_counted", "needs_mixed_precision", "rounds_gradients"}.isdisjoint(self.flags)

    @property
    def bounded_messages(self) -> str:
        """What the bound of the case's job and compressor holds for."""
        return f"{self.workload.grad_dtype} all-reduces" if self.compressor == "none" else f"{self.compressor} messages"


@dataclass(frozen=True)
class Point:
    bytes: int
    ns: float | None
    low_ns: float | None
    high_ns: float | None
    repetitions: int | None


@dataclass(frozen=True)
class Fit:
    a_ns: float | None
    b_ns_per_byte: float | None
    r_squared: float | None
    largest_error: float | None
    negative_intercept: bool
    gigabits_per_s: float | None


@dataclass(frozen=True)
class Calibration:
    profile: str
    collective: str
    variant: str
    points: tuple[Point, ...]
    fit: Fit | None
    used_line: bool
    used: str  # "line", "segments", "points", "nothing"


@dataclass(frozen=True)
class Result:
    file: str
    name: str
    started: str
    seed: int | None
    simulated: bool
    complete: bool
    environment: dict[str, Any]
    config: dict[str, Any]
    profiles: dict[str, Any]
    calibrations: tuple[Calibration, ...]
    order: tuple[str, ...]
    cases: tuple[Case, ...]
    verdict: Verdict  # It names cases by Case.index. The loader derives it if the file has none.
    advice: Advice | None = None
    distrust_text: str = ""
    low_power: str = ""
    pairs: tuple[tuple[int, str], ...] = ()  # Each comparison of two plans has its first case and its verdict.
    distrust_remedy: str = ""
    repeats: str = ""
    run_id: str = ""
    method: int = 1
    facts: dict[str, Any] = field(default_factory=dict)  # They say what was measured; see facts.py.
    launches: tuple["Result", ...] = ()  # A pooled result has them. Its cases are those of the first.
    notes: tuple[str, ...] = ()  # They say what the pooling left out, and what the launches fitted differently.
    baseline: str = ""  # The strategy that --baseline names.
    lacks_scaling: bool = False  # It stores no efficiency, and the binary could not be asked.

    def case_of(self, index: int | None) -> Case | None:
        """Returns the case that the verdict names by this index. A part of a result may lack it."""
        at = bisect_left(self.cases, index or 0, key=lambda case: case.index)
        return next((case for case in self.cases[at : at + 1] if case.index == index), None)

    @property
    def has_given_times(self) -> bool:
        """Whether a workload of the config is a profile or a model file, and not a built-in model."""
        return bool({"profile", "file"} & self.workload_keys)

    @property
    def workload_keys(self) -> set[str]:
        workloads = self.config.get("workloads")
        return {
            key
            for entry in (workloads if isinstance(workloads, list) else ())
            if isinstance(entry, dict)
            for key in entry
        }
