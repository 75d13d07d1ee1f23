# SPDX-License-Identifier: Apache-2.0
"""diagnose on exports of Nsight Systems: generated ones whose answer is known, and real ones of other people."""

import json
import lzma
import shutil
import sqlite3
import statistics
import sys
from contextlib import closing
from pathlib import Path
from typing import Any

import jsonschema
import pytest
from diagnosing import Diagnose, Traces, causes, doubts
from needs import reference_or_skip
from nsight_exports import export_of, export_of_run
from parallel_traces import Mesh
from processes import ROOT
from simulated_traces import MIB, Job

pytestmark = pytest.mark.gated

SCHEMA = json.loads((ROOT / "docs/schema/diagnosis.schema.json").read_text())
KERNELS = "CUPTI_ACTIVITY_KIND_KERNEL"


@pytest.fixture
def diagnose(program: Any, tmp_path: Path) -> Diagnose:
    return Diagnose(program, tmp_path)


def sql(file: Path, *statements: str) -> list[Any]:
    with closing(sqlite3.connect(file, isolation_level=None)) as database:
        return [database.execute(statement).fetchall() for statement in statements][-1]


def overlap_query(file: Path) -> list[Any]:
    return sql(file, *(ROOT / "docs/overlap.sql").read_text().split(";\n")[:-1])


def training(mesh: Mesh | None = None, after_backward: bool = False) -> Traces:
    """Rank 2 of four is late."""
    job = Job(4, per_mib=300)
    for number in range(8):
        with job.step(number):
            job.pause(lambda rank: 9000 * (rank == 2))
            if mesh:
                mesh.run(job)
            else:
                job.ddp_pass(send=not after_backward, module="Model" if after_backward else "DistributedDataParallel")
            for size in (1, 8, 16, 25) if after_backward else ():
                job.pause(5)
                job.collective("allreduce", size * MIB)
                job.wait()
    return job.traces()


@pytest.mark.parametrize(
    "mesh",
    [None, Mesh(replicas=2, tensor=2), Mesh(tensor=4), Mesh(shards=4), Mesh(2, 2)],
    ids=["ddp", "ddp and tensor", "tensor", "fsdp", "pipeline"],
)
def test_an_export_is_diagnosed_as_the_traces_of_its_job(diagnose: Diagnose, tmp_path: Path, mesh: Mesh | None) -> None:
    traces = training(mesh)
    expected, found = diagnose(traces), diagnose([export_of(traces, tmp_path / "job #1?.sqlite")])
    jsonschema.validate(found, SCHEMA)
    keys = ("kind", "steps", "world_size", "late_ranks", "step_ns", "cost_ns", "buckets", "traffic", "bandwidths")
    assert {key: found[key] for key in keys} == {key: expected[key] for key in keys}
    assert (causes(found), found["bucket_cap_mb_list"]) == (causes(expected), None)
    assert {rank["file"] for rank in found["ranks"]} == {str(tmp_path / "job #1?.sqlite")}


def test_buckets_are_planned_only_from_recorded_gradients(diagnose: Diagnose, tmp_path: Path) -> None:
    traces = training(after_backward=True)
    plain = diagnose([export_of(traces, tmp_path / "plain.sqlite")])
    assert plain["predicted_step_ns"] is None and "overlap the backward pass" in " ".join(plain["advice"])
    full = diagnose([export_of(traces, tmp_path / "full.sqlite", emit_nvtx=True)])
    assert full["predicted_step_ns"] == diagnose(traces)["predicted_step_ns"] < 0.9 * full["step_ns"]


def test_the_code_is_for_the_given_framework(diagnose: Diagnose, tmp_path: Path) -> None:
    export = export_of(training(after_backward=True), tmp_path / "full.sqlite", emit_nvtx=True)
    assert "DDPStrategy" in diagnose([export], "--framework", "lightning")["code"]


def test_the_ranks_come_from_the_launcher_or_the_files(diagnose: Diagnose, tmp_path: Path) -> None:
    files = [export_of([trace], tmp_path / f"run.{8 + rank}.sqlite") for rank, trace in enumerate(training())]
    assert diagnose([tmp_path])["late_ranks"] == [2]
    assert "missing_ranks" in doubts(diagnose(files, "--world-size", 8))
    for rank, file in enumerate(files):
        sql(
            file,
            *(
                f"INSERT INTO META_DATA_CAPTURE VALUES ('PROCESS_0:ENVIRONMENT_VARIABLE', '{variable}')"
                for variable in (f'RANK="{3 - rank}"', 'WORLD_SIZE="4"')
            ),
        )
    assert diagnose(files)["late_ranks"] == [1]
    assert "missing_ranks" in doubts(diagnose(files[2:]))
    assert "same rank" in diagnose.refusal([files[0], shutil.copy(files[0], tmp_path / "copy.db")])


def test_steps_without_numbers_are_matched_by_their_times(diagnose: Diagnose, tmp_path: Path) -> None:
    traces = training()
    traces[1]["traceEvents"] = [event for event in traces[1]["traceEvents"] if event["name"] != "ProfilerStep#0"]
    file = export_of(traces, tmp_path / "run.sqlite", step="TrainIteration")
    sql(file, "DROP TABLE ThreadNames")
    found = diagnose([file])
    assert (found["kind"], found["steps"], [rank["clock_offset_ns"] for rank in found["ranks"]]) == ("ddp", 7, 4 * [0])


def test_a_step_of_another_name_is_inferred_or_named(diagnose: Diagnose, tmp_path: Path) -> None:
    files = [export_of(training(), tmp_path / "run.sqlite", step="Runde {}")]
    totals = diagnose(files)
    assert totals["steps"] == 7 and "'Runde 0' is one, name it with --step" in " ".join(totals["notes"])
    assert totals["ranks"][2]["whole_file"]["busy_ns"] == pytest.approx(8 * (4 * 30e3 + 50 * 300e3), rel=1e-3)
    assert [diagnose(files, "--step", name)["steps"] for name in ("runde", "Runde 3", "Ru*")] == [8, 8, 8]
    assert "no NVTX range 'other'" in diagnose.refusal(files, "--step", "other")
    unclear = export_of(training(), tmp_path / "one_thread.sqlite", step="Runde {}")
    sql(unclear, "UPDATE CUPTI_ACTIVITY_KIND_RUNTIME SET globalTid = (globalTid >> 24 << 24) + 1")
    totals = diagnose([unclear])
    assert totals["steps"] == 0 and "--step, such as 'Runde 0'" in " ".join(totals["notes"])
    assert "for profiles of Nsight" in diagnose.refusal(training(), "--step", "other")


def test_each_case_of_a_run_has_its_overlap(diagnose: Diagnose, tmp_path: Path) -> None:
    file = export_of_run(tmp_path / "run.sqlite")
    found = diagnose([file])
    jsonschema.validate(found, SCHEMA)
    rows = [
        (case["name"], case["iterations"], *(case[f"{key}_ns"] / 1e3 for key in ("busy", "hidden", "exposed")))
        for case in found["cases"]
    ]
    assert rows == [("tiny, batch 2, ddp, none", 2, 110, 40, 70), ("tiny, batch 2, <single>, none", 2, 110, 10, 100)]
    assert overlap_query(file) == rows
    apart = [export_of_run(tmp_path / f"{rank}.sqlite", range(rank, rank + 1)) for rank in (0, 1)]
    assert "ddp, none 2 2 0.380 0.110 0.040 0.070 36.4" in diagnose.text(apart)
    assert "rank 0 is given twice" in diagnose.refusal([file, apart[0]])
    sql(apart[0], "INSERT INTO ANALYSIS_DETAILS SELECT MAX(end) FROM NVTX_EVENTS")
    assert [case["iterations"] for case in diagnose(apart[:1])["cases"]] == [2, 1]
    assert [row[1] for row in overlap_query(apart[0])] == [2, 1]
    sql(file, f"DROP TABLE {KERNELS}")
    assert "--trace=cuda" in diagnose.refusal([file])


@pytest.mark.slow
def test_a_run_and_a_training_get_their_pages(diagnose: Diagnose, tmp_path: Path) -> None:
    for file, said in [
        (export_of_run(tmp_path / "run.sqlite"), "&lt;single&gt;, none"),
        (export_of(training(), tmp_path / "job.sqlite"), "Rank 2 is late"),
    ]:
        done = diagnose.program.run(*diagnose.arguments([file]), MERGEWISE_REPORT="on")
        page = Path(done.stdout.partition("Report: ")[2].strip()).read_text()
        assert said in page and "<svg" in page and file.name in page and "<single>" not in page
    unmarked = export_of(training(), tmp_path / "unmarked.sqlite", step="other")
    sql(unmarked, "UPDATE CUPTI_ACTIVITY_KIND_RUNTIME SET globalTid = (globalTid >> 24 << 24) + 1")
    diagnose.program.run(*diagnose.arguments([unmarked]), MERGEWISE_REPORT="on")
    assert ">121" in (tmp_path / "out/diagnosis.report.html").read_text().partition("Totals of the recording")[2]


@pytest.mark.parametrize(
    ("change", "said"),
    [
        (lambda data: data[:-100], "is cut off"),
        (lambda data: data[:10], "is cut off"),
        (lambda _: b"", "is empty"),
        (lambda _: b"<html>", "is no SQLite database"),
        (lambda data: data[:8192].ljust(len(data), b"x"), "is damaged"),
        ("DROP TABLE StringIds", "no export of Nsight Systems"),
        (f"DROP TABLE {KERNELS}", "has no GPU kernels"),
        (f"DELETE FROM {KERNELS} WHERE streamId <> 7", "has no kernels of NCCL"),
        ("CREATE TABLE CUPTI_ACTIVITY_KIND_GRAPH_TRACE AS SELECT 5 AS start", "--cuda-graph-trace=node"),
    ],
)
def test_a_bad_file_is_rejected_with_its_cause(diagnose: Diagnose, tmp_path: Path, change: Any, said: str) -> None:
    file = export_of(training()[:1], tmp_path / "run.sqlite")
    if callable(change):
        file.write_bytes(change(file.read_bytes()))
    else:
        sql(file, change)
    message = diagnose.refusal([file])
    assert said in message and message.startswith(f"mergewise: {file}: ")


def test_a_report_is_exported_or_the_command_is_printed(diagnose: Diagnose, tmp_path: Path) -> None:
    export, report, scratch = export_of_run(tmp_path / "made"), tmp_path / "my run.nsys-rep", tmp_path / "scratch"
    report.touch()
    scratch.mkdir()

    def run_with(nsys: str) -> Any:
        (tmp_path / "nsys").write_text(f"#!{sys.executable}\nimport shutil, sys\n{nsys}")
        (tmp_path / "nsys").chmod(0o755 if nsys else 0o644)
        path = f"{tmp_path}:{Path(sys.executable).parent}"
        return diagnose.program.run(*diagnose.arguments([report]), PATH=path, TMPDIR=str(scratch))

    for nsys, said in [("", "not on PATH"), ("sys.exit('too new')", "too new")]:
        done = run_with(nsys)
        assert done.returncode == 2 and said in done.stderr and f"/my run.sqlite' '{report}'`" in done.stderr
    assert "36.4" in run_with(f"shutil.copy({str(export)!r}, sys.argv[sys.argv.index('--output') + 1])").stdout
    assert list(scratch.iterdir()) == []


def real_export(name: str, directory: Path) -> tuple[Path, Path]:
    packed = reference_or_skip(f"nsys/{name}.sqlite.xz") / f"nsys/{name}.sqlite.xz"
    (directory / "real.sqlite").write_bytes(lzma.decompress(packed.read_bytes()))
    return packed, directory / "real.sqlite"


def swept(file: Path, condition: str) -> list[int]:
    """Returns the busy and the exposed time of NCCL's kernels, by counting what runs between all starts and ends."""
    rows = sql(
        file,
        f"SELECT start, end, value GLOB 'nccl*' AS sends FROM {KERNELS} JOIN StringIds ON id = shortName "
        f"WHERE {condition}",
    )
    running, before, busy, exposed = [0, 0], 0, 0, 0
    for time, sends, change in sorted((row[edge], row[2], 1 - 2 * edge) for row in rows for edge in (0, 1)):
        busy += (time - before) * (running[1] > 0)
        exposed += (time - before) * (running[1] > 0 and running[0] == 0)
        running[sends] += change
        before = time
    return [busy, exposed]


@pytest.mark.slow
@pytest.mark.parametrize(("name", "ranks", "steps"), [("ddp_h100", 1, 31), ("send_recv_2_gpus", 2, 0)])
def test_real_exports_agree_with_a_sweep(diagnose: Diagnose, tmp_path: Path, name: str, ranks: int, steps: int) -> None:
    packed, file = real_export(name, tmp_path)
    found = diagnose([packed])
    assert (len(found["ranks"]), found["steps"]) == (ranks, steps)
    assert found["stages"] == [], "the sends and receives are all-to-alls, and no pipeline"
    for device, rank in enumerate(found["ranks"]):
        totals = [rank["whole_file"][key] for key in ("busy_ns", "exposed_ns")]
        assert totals == pytest.approx(swept(file, f"deviceId = {device}"), rel=1e-4)
    if steps:
        marks = sql(file, "SELECT start, end FROM NVTX_EVENTS WHERE text GLOB 'step *'")
        # The buckets have stream 21, and each step ends by waiting for the GPU.
        each = [swept(file, f"start BETWEEN {a} AND {b} AND (streamId = 21 OR NOT sends)") for a, b in marks]
        medians = [statistics.median(column) for column in zip(*each, strict=True)]
        assert [found["ranks"][0][key] for key in ("busy_ns", "exposed_ns")] == pytest.approx(medians, rel=1e-4)
        assert found["step_ns"] == pytest.approx(131e6, rel=0.01)
        assert (len(found["buckets"]), round(sum(bucket["bytes"] for bucket in found["buckets"]) / MIB, 1)) == (4, 90.9)


@pytest.mark.slow
def test_the_copies_of_a_real_data_loader_are_no_communication(diagnose: Diagnose, tmp_path: Path) -> None:
    _, file = real_export("ddp_h100", tmp_path)
    sql(
        file,
        "UPDATE StringIds SET value = 'collective, group 0 of ddp, rank 0' WHERE value = 'ncclAllReduce'",
        "INSERT INTO NVTX_EVENTS (start, end, eventType, text, globalTid) "
        "SELECT 0, MAX(end), 59, 'ours, measurement', globalTid FROM NVTX_EVENTS WHERE text GLOB 'step *'",
        "UPDATE NVTX_EVENTS SET text = 'iteration of ddp, rank 0' WHERE text GLOB 'step *'",
    )
    busy = [diagnose([file])["cases"][0]["busy_ns"], 1e3 * overlap_query(file)[0][2]]
    assert busy == pytest.approx(2 * [swept(file, "1")[0] / 31], rel=1e-4)


@pytest.mark.slow
@pytest.mark.parametrize(
    "also",
    [
        "SELECT 1",
        "DELETE FROM ThreadNames",
        "UPDATE StringIds SET value = 'own' WHERE value LIKE '%multi_tensor_apply%'",
    ],
)
def test_real_steps_are_found_without_their_ranges(diagnose: Diagnose, tmp_path: Path, also: str) -> None:
    _, file = real_export("ddp_h100", tmp_path)
    marked = diagnose([file])
    sql(file, "DELETE FROM NVTX_EVENTS", also)
    found = diagnose([file])
    assert (found["steps"], len(found["buckets"])) == (30, 4)
    assert found["step_ns"] == pytest.approx(marked["step_ns"], rel=0.005)
    assert found["cost_ns"] == pytest.approx(marked["cost_ns"], rel=0.1)
    _, layers = real_export("send_recv_2_gpus", tmp_path)
    sql(layers, "DELETE FROM NVTX_EVENTS", also)
    assert diagnose([layers])["steps"] == 0, "its layers repeat, but it has no training step"


@pytest.mark.parametrize(
    ("edits", "cause"),
    [
        (["UPDATE NVTX_EVENTS SET binaryData = NULL"], "`nsys export --include-blobs=true` keeps them"),
        (["UPDATE NVTX_EVENTS SET binaryData = x'00' WHERE binaryData IS NOT NULL"], "did not record them"),
        (["UPDATE NVTX_EVENTS SET binaryData = NULL", "DROP TABLE NVTX_PAYLOAD_SCHEMA_ENTRIES"], "did not record them"),
        (["DELETE FROM NVTX_EVENTS WHERE binaryData IS NOT NULL"], "no NVTX ranges of NCCL's own calls"),
        (
            ["UPDATE NVTX_EVENTS SET start = start - 9, end = start - 8 WHERE binaryData IS NOT NULL"],
            "each kernel serves",
        ),
    ],
    ids=["exported without", "unreadable", "an old NCCL", "no ranges", "unmatched"],
)
def test_another_export_is_asked_for_only_if_it_helps(
    diagnose: Diagnose, tmp_path: Path, edits: list[str], cause: str
) -> None:
    file = export_of(training(), tmp_path / "run.sqlite")
    sql(file, *edits)
    (note,) = [note for note in diagnose([file])["notes"] if "sizes and process groups are missing" in note]
    assert cause in note


def test_a_call_of_nccl_is_not_proposed_as_a_step(diagnose: Diagnose, tmp_path: Path) -> None:
    file = export_of(training(Mesh(shards=4)), tmp_path / "run.sqlite")
    sql(
        file,
        "DELETE FROM NVTX_EVENTS WHERE binaryData IS NULL",
        "DELETE FROM CUPTI_ACTIVITY_KIND_RUNTIME WHERE start NOT IN (SELECT start FROM NVTX_EVENTS)",
    )
    notes = " ".join(diagnose([file])["notes"])
    assert "NVTX range" in notes and "'nccl" not in notes
