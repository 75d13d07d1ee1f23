# SPDX-License-Identifier: Apache-2.0
"""Result files (schema mergewise/result/1, docs/reference/formats.md) as checked, immutable values."""

from dataclasses import replace

from mergewise_report import advice, causes, document, gpu, judgements, limits, stored_labels, wire
from mergewise_report.document import Node
from mergewise_report.host_records import host_records
from mergewise_report.older_builds.cases import completed_case
from mergewise_report.older_builds.changes import Judge, SampleJudge, interval_verdicts
from mergewise_report.older_builds.facts import facts_of
from mergewise_report.older_builds.rankings import derived_verdict
from mergewise_report.predicted_parts import predicted_parts
from mergewise_report.result_types import (
    Breakdown as Breakdown,
    Calibration as Calibration,
    Case as Case,
    Fit as Fit,
    Link as Link,
    Plan as Plan,
    Point as Point,
    Probe as Probe,
    Result as Result,
    SlowedLink as SlowedLink,
    Summary as Summary,
    Workload as Workload,
)
from mergewise_report.shown_verdict import as_shown
from mergewise_report.spans import spans_from
from mergewise_report.step_start import from_forward, rotation_of
from mergewise_report.stored_verdict import rows_from, verdict_from
from mergewise_report.verdict import Verdict

SCHEMA = "mergewise/result/1"
STATUSES = ("ok", "partial", "failed", "skipped")


def load(path):
    """Reads and checks a result file. Throws ResultError: unreadable, not JSON, not this schema."""
    return result_from(document.read(path))


def unranked_from(root: Node, profiles=None) -> Result:
    """Reads what was measured, and leaves the verdict empty. `profiles` replaces those of the document."""
    schema = root["schema"]
    if schema.value != SCHEMA:
        schema.fail(f'is {schema.value!r}, but this program reads only "{SCHEMA}"')
    profiles = root["profiles"].as_given() if profiles is None else profiles
    cases = tuple(completed_case(_case(n), n, root["simulated"].flag(), profiles) for n in root["cases"].items())
    return Result(
        file=root.file,
        name=root["name"].text("unnamed") or "unnamed",
        started=root["started"].text(),
        run_id=root.get("run_id").text(),
        method=root.get("method").whole() or 1,
        facts=facts_of(root.value),
        seed=root["seed"].whole(),
        simulated=root["simulated"].flag(),
        complete=root["complete"].flag(),
        environment=root["environment"].as_given(),
        config=root["config"].as_given(),
        profiles=profiles,
        calibrations=tuple(_calibration(n) for n in root["calibrations"].items()),
        order=tuple(n.text() for n in root["order"].items()),
        cases=cases,
        verdict=Verdict("", 0, (), (), ()),
    )


def result_from(root: Node):
    result = unranked_from(root)
    cases = _with_rows(result, root)
    return replace(
        result,
        cases=cases,
        verdict=as_shown(_verdict(root, cases), cases),
        advice=_optional(root.get("advice"), lambda node: advice.advice_from(node, len(cases))),
        distrust_text=judgements.distrust_text(root),
        distrust_remedy=judgements.distrust_remedy(root),
        repeats=_optional(root.get("setup"), lambda setup: setup.get("repeats").text()) or "",
        low_power=root.get("low_power").text(),
        pairs=judgements.pairs(root.get("comparisons")),
    )


def _verdict(root: Node, cases: tuple[Case, ...]) -> Verdict:
    simulated = root["simulated"].flag()
    if not root.get("verdict").is_null():
        return verdict_from(root["verdict"], cases, simulated)
    return derived_verdict(Judge([cases]) if simulated else SampleJudge(cases, root.get("comparisons")))


def _with_rows(result: Result, root: Node) -> tuple[Case, ...]:
    cases, comparisons = list(result.cases), root.get("comparisons")
    rows = rows_from(root.get("verdict"), [cases], result.simulated)
    verdicts = interval_verdicts(cases) if comparisons.is_null() else judgements.verdicts(comparisons, len(cases))
    return tuple(
        replace(case, row=row, flags=tuple(dict.fromkeys(case.flags + row.flags)), index=index, verdicts=verdicts[index])
        for index, (case, row) in enumerate(zip(cases, rows, strict=True))
    )


def _case(node):
    status = node["status"]
    if status.value not in STATUSES:
        status.fail(f"is {status.value!r}, which is none of {', '.join(STATUSES)}")
    spans, predicted_spans = spans_from(node["spans"]), spans_from(node["predicted_spans"])
    diagnosis = _optional(node.get("diagnosis"), causes.diagnosis)
    if diagnosis:
        rotation = rotation_of(spans if diagnosis.measured else predicted_spans)
        diagnosis = replace(diagnosis, marks=rotation.marks(diagnosis.marks))
    compressor = node["compressor"].text("none") or "none"
    compression = _optional(node.get("compression"), wire.compression)  # A case without a plan has none.
    return Case(
        workload=_workload(node),
        strategy=node["strategy"].required_text(),
        options=node["options"].as_given(),
        compressor=compressor,
        ranks=node["ranks"].whole(),
        running_ranks=node.get("running_ranks").whole(),
        measured_ranks=tuple(count or 0 for count in _wholes(node.get("measured_ranks"))),
        status=status.value,
        reason=node["reason"].text(),
        verified=node["verified"].flag(),
        plan=_optional(node["plan"], _plan),
        profile=node["profile"].text(),
        samples_ns=_numbers(node["samples_ns"]),
        warmup_ns=_numbers(node["warmup_ns"]),
        summary=_optional(node["summary"], _summary),
        stopped=node["stopped"].text(),
        predicted_ns=node["predicted_ns"].number(),
        optimal_ns=node["optimal_ns"].number(),
        gap=node["gap"].number(),
        compression_ns=node.get("compression_ns").number(),
        gathered_dtype=node.get("gathered_dtype").text(),
        bound_ns=node.get("bound_ns").number(),
        updates_by_bucket=node.get("updates_by_bucket").flag(),
        prediction_error=node["prediction_error"].number(),
        compute_alone_ns=node["compute_alone_ns"].number(),
        communication_cost_ns=node["communication_cost_ns"].number(),
        tax_ns=node["tax_ns"].number(),
        breakdown=_optional(node["breakdown"], _breakdown),
        link=_optional(node["link"], _link),
        spans=from_forward(spans),
        predicted_spans=from_forward(predicted_spans),
        predicted_parts=_optional(node.get("predicted_parts"), predicted_parts),
        flags=tuple(n.text() for n in node["flags"].items()),
        cluster=node.get("cluster").text(),  # these are younger than the schema
        accelerator=node.get("accelerator").text(),
        corrected_ns=_optional(node.get("corrected"), lambda corrected: corrected["step_ns"].number()),
        corrected_margin=_optional(node.get("corrected"), lambda corrected: corrected["margin"].number()),
        latency_us=node.get("latency_us").number(),
        bucket_latency_ns=_bucket_latency(node),
        sent_bytes=_optional(node.get("sent_bytes"), lambda count: float(count.number())),
        gbps=node.get("gbps").number(),
        one_node=node.get("one_node").flag(),
        probes=tuple(_probe(n) for n in node.get("probes").items()),
        compression=compression,
        account=_optional(node.get("account"), gpu.account),
        launches=_optional(node.get("launches"), gpu.launches),
        gemm_convolutions=_optional(node.get("compute"), lambda compute: compute["gemm_convolutions"].whole()),
        cudnn_convolutions=_optional(node.get("compute"), lambda part: part.get("cudnn_convolutions").whole()) or 0,
        convolution_launch=_optional(node.get("compute"), lambda part: part.get("convolution_launch").text()) or "",
        pace=_optional(node.get("compute"), lambda compute: _optional(compute.get("pace"), _pace)),
        unpaced_ns=_optional(node.get("compute"), lambda compute: compute.get("unpaced_ns").number()),
        precision=_optional(node.get("compute"), lambda compute: compute.get("precision").text()) or "",
        communicator=stored_labels.communicator_from(node.get("communicator").text()),
        compressor_id=compression.id if compression else stored_labels.compressor_id_from(compressor),
        named_options=_optional(node.get("named_options"), Node.as_given),
        tuned=_optional(node.get("tuned"), Node.as_given) or {},
        collectives_ns=node.get("collectives_ns").number(),
        slowed_by_ns=node.get("slowed_by_ns").number(),
        within_optimal=node.get("within_optimal").flag(),
        sweep=node.get("sweep").text(),
        not_used=node.get("not_used").text(),
        topology=node.get("topology").text(),
        host_records=host_records(node),
        diagnosis=diagnosis,
        distrust=judgements.distrust(node),
        other_plan=_optional(node.get("other_plan"), judgements.other_plan),
        memory=_optional(node.get("memory"), judgements.shortfall),
    )


def _optional(node, read):
    return None if node.is_null() else read(node)


def _numbers(node):
    """A list of numbers; nulls in it are left out."""
    if node.value in (None, []):
        return ()
    values = node.value
    # Samples are most of what a comparison reads, so valid ones get no Node each. A NaN makes the sum fail.
    if (isinstance(values, list) and set(map(type, values)) <= {int, float} and min(values) >= 1
            and max(values) <= limits.MAX_MAGNITUDE and sum(values) > 0):
        return tuple(values)
    return tuple(v for v in (n.number() for n in node.items()) if v is not None)


def _workload(case):
    node = case["workload"]
    gbps, latency_ns = _fitted_link(case)
    return Workload(
        name=node["name"].required_text(),
        batch=node["batch"].whole(),
        times=node.get("times").text(),  # younger than the schema
        times_from=node["times_from"].text(),
        tensors=node["tensors"].whole(),
        bytes=node["bytes"].whole(),
        forward_ns=node["forward_ns"].number(),
        backward_ns=node["backward_ns"].number(),
        grad_dtype=node.get("grad_dtype").text("fp32"),
        comm_ratio=node.get("comm_ratio").number(),
        requested_comm_ratio=node.get("requested_comm_ratio").number(),
        time_scale=node.get("time_scale").number(),
        ratio_of=node.get("ratio_of").text(),
        slowed_link=_slowed_link(node.get("slowed_link")),
        link_gbps=gbps,
        link_latency_ns=latency_ns,
        accumulation=node.get("accumulation").whole(),
    )


def _fitted_link(case: Node) -> tuple[float | None, float | None]:
    """Returns the rate and the latency of a measured job with a ratio. Older results lack the rate of a real link."""
    if case["workload"].get("requested_comm_ratio").is_null() or case.get("summary").is_null():
        return None, None
    link = _optional(case["link"], _link)
    return link.gbps if link else case["workload"].get("link_gbps").number(), _bucket_latency(case)


def _bucket_latency(case: Node) -> float | None:
    link = _optional(case["link"], _link)
    idle = (link.a_us and link.a_us * 1e3) if link else case.get("collective_latency_ns").number()
    return case.get("overlapped_latency_ns").number() or idle


def _slowed_link(node: Node) -> SlowedLink | None:
    if node.is_null():
        return None
    return SlowedLink(*(node[key].number() or 0 for key in ("factor", "latency_ns", "ns_per_byte")))


def _wholes(node):
    """A list of whole numbers and nulls. Large plans are most of a large file: no Node for each."""
    if isinstance(node.value, list) and all(type(v) is int and 0 <= v <= limits.MAX_MAGNITUDE for v in node.value):
        return tuple(node.value)
    return tuple(n.whole() for n in node.items())


def _plan(node):
    sends = node.get("sends").items()
    names = [n["collective"].text() for n in sends] or [node.get("collective").text()]
    return Plan(
        groups=tuple(end or 0 for end in _wholes(node["groups"])),
        group_bytes=_wholes(node["group_bytes"]),
        hash=node["hash"].text(),
        collectives=tuple(dict.fromkeys(name for name in names if name)),
        schedule="".join(repr(part.value) for part in (node.get("sends"), node.get("chunking")) if part.value),
        collective=node.get("collective").text(),
        sends=tuple(n.value for n in sends),
        chunking=_optional(node.get("chunking"), lambda part: {key: n.whole() for key, n in part.members()}),
    )


def _pace(node):
    return tuple(node[key].number() for key in ("forward_ns", "backward_ns", "collective_ns"))


def _probe(node):
    ends = node.get("ends") if not node.get("ends").is_null() else node.get("groups")
    return Probe(tuple(end or 0 for end in _wholes(ends)), node.get("iteration_ns").number())


def _summary(node):
    names = (
        "median_ns",
        "low_ns",
        "high_ns",
        "confidence",
        "mean_ns",
        "min_ns",
        "p95_ns",
        "p99_ns",
    )
    return Summary(node["count"].whole(), *(node[name].number() for name in names))


def _breakdown(node):
    labels = {k: v.number() for k, v in node["labels_ns"].members()}
    busy, exposed, hidden = (node[key].number() for key in ("busy_ns", "exposed_ns", "hidden_ns"))
    return Breakdown(
        iteration_ns=node["iteration_ns"].number(),
        labels_ns=labels,
        busy_ns=busy,
        exposed_ns=exposed,
        hidden_ns=hidden,
        observer_ns=node["observer_ns"].number(),
        clock_error_ns=node.get("clock_error_ns").number(),  # younger than the schema
        hidden_fractions=_numbers(node.get("hidden_fractions")),
    )


def _link(node):
    return Link(
        node["a_us"].number(),
        node["gbps"].number(),
        node["collectives"].whole(),
        node["overran"].whole(),
        node.get("ranks").whole(),  # younger than the schema
        node.get("overrun_ns").number(),
    )


def _calibration(node):
    used_line = node["used_line"].flag()
    return Calibration(
        profile=node["profile"].text(),
        collective=node["collective"].text(),
        variant=node["variant"].text(),
        points=tuple(_point(n) for n in node["points"].items() if n["bytes"].number()),
        fit=_optional(node["fit"], _fit),
        used_line=used_line,
        used=node.get("used").text() or ("line" if used_line else "points"),  # younger
    )


def _point(node):
    return Point(
        bytes=node["bytes"].whole(),
        ns=node["ns"].number(),
        low_ns=node["low_ns"].number(),
        high_ns=node["high_ns"].number(),
        repetitions=node["repetitions"].whole(),
    )


def _fit(node):
    return Fit(
        a_ns=node["a_ns"].number(),
        b_ns_per_byte=node["b_ns_per_byte"].number(),
        r_squared=node["r_squared"].number(),
        largest_error=node["largest_error"].number(),
        negative_intercept=node["negative_intercept"].flag(),
        gigabits_per_s=node["gigabits_per_s"].number(),
    )
