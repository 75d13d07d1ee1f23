# SPDX-License-Identifier: Apache-2.0
"""Tests reading the files of other benchmark tools: units, direction, versions and damaged input."""

import json
import math
import re
import subprocess
from pathlib import Path

import pytest
from mergewise_track.errors import BadInput
from mergewise_track.readers.files import read_side
from samples import google, hyperfine, nccl_json, nccl_table, nvbench, result, side

FORMS = [google, hyperfine, nvbench, nccl_table, nccl_json, lambda factor=1: result({"ddp": factor})]


def values_of(text, encoding="utf-8"):
    Path("file").write_text(text, encoding)
    return {(str(one.fields), one.unit): one.value and round(one.value, -1) for one in read_side(Path("file"))}


@pytest.mark.parametrize("form", FORMS)
def test_more_time_and_less_bandwidth_are_slower(mergewise, form):
    side("a", form)
    side("b", lambda noise: form(1.25 * noise))
    for case in mergewise("compare a b --format json").cases.values():
        assert (case["verdict"], round(case["ratio"], 3)) == ("slower", 1.25 if case["unit"] == "ns" else 0.8)


@pytest.mark.parametrize(
    ("texts", "values"),
    [
        ([google(), google(unit="ms")], [5e3, 2e9]),
        ([hyperfine()], [1e9]),
        (
            [
                nccl_table(),
                nccl_table(unit="ms"),
                nccl_json(),
                nccl_table()
                .replace(" root", "")
                .replace(" -1", "")
                .replace("#wrong", "error")
                .replace("1 0\n", "1 2e-07\n"),
                nccl_table().replace("sum -1", "sum -1n01:7:7 [0] NCCL INFO Launch mode Parallel\n"),
                nccl_table().replace("sum -1", "sum -1n01:7:7 [0] NCCL INFO a\n").replace("n01", "3f2a"),
                nccl_table().replace("\n", "\n2026-01-01T10:00:00.1Z n01: \x1b[0m"),
                nccl_table().replace("# ", ""),
                nccl_table().replace("\n", "\n[1,0]<stdout>:"),
            ],
            [1e4, 1e4, 10485760000, 10485760000],
        ),
    ],
)
def test_units_and_versions_give_the_same_cases(texts, values):
    assert list(values_of(texts[0]).values()) == values
    for text in texts:
        assert values_of(text) == values_of(texts[0])


@pytest.mark.parametrize("form", FORMS)
def test_a_file_is_read_as_windows_or_a_log_keeps_it(form):
    assert values_of(f"A title\n{form()}\nDone\n".replace("\n", "\r\n"), "utf-16") == values_of(form())


@pytest.mark.parametrize("form", [google, hyperfine, nvbench, FORMS[-1]])
@pytest.mark.parametrize("part", [0.1, 0.5, 0.8, 0.95])
def test_a_truncated_launch_is_refused_in_one_sentence(mergewise, form, part):
    side("a", form)
    Path("a/1").write_text(form()[: int(part * len(form()))])
    done = mergewise("compare a a")
    assert done.code == 2 and done.err.count("\n") == 1 and "a/1" in done.err and "cut off" in done.err


@pytest.mark.parametrize(
    ("text", "code", "said"),
    [
        ('{"benchmarks": []}', 3, "no case"),
        ('{"results": []}', 3, "no case"),
        (result({}), 3, "no case"),
        ('{"nccl_version": 1, "results": [], "out_of_bounds": {}}', 3, "no case"),
        ("# nThread 1 nGpus 1\n# Avg bus bandwidth", 3, "no case"),
        ("hello", 2, "no known kind"),
        (google(unit="weeks"), 2, "weeks"),
        (nccl_table(unit="weeks"), 2, "line 6"),
        (google().replace('version": 1', 'version": 2'), 2, "version is 2"),
        (hyperfine(-1), 2, "measured value"),
        (result({}).replace("/1", "/2"), 2, "result/2"),
        (result({"a": 1}, ranks="x"), 2, "cases[0].ranks"),
        (nvbench().replace('"major": 1', '"major": 2'), 2, "version 2 of NVBench"),
        (nvbench(-1), 2, "measured value"),
        (nvbench().replace('"0.001"', '"0,001"'), 2, "a time in seconds"),
        ('{"results": [{"command": "a", "measurements": []}]}', 2, "hyperfine 1"),
        (nccl_json().replace('"time"', '"other"'), 2, "nccl-tests 2"),
        (google() + "\n" + google(), 2, "2 results"),
    ],
    ids=lambda value: str(value)[:12],
)
def test_a_file_that_cannot_be_judged_says_why(mergewise, text, code, said):
    Path("file").write_text(text)
    done = mergewise("compare file file")
    assert done.code == code and said in done.err and done.err.count("\n") == 1


@pytest.mark.parametrize("bad", [math.nan, math.inf, -1.0])
@pytest.mark.parametrize(
    "form",
    [
        lambda times: json.dumps({"results": [{"command": "ddp", "times": times}]}),
        lambda times: json.dumps({"benchmarks": [{"name": "ddp", "real_time": time} for time in times]}),
        lambda times: json.dumps(
            {"benchmarks": [{"name": "ddp", "real_time": 1, "items_per_second": x} for x in times]}
        ),
        lambda times: result({"ddp": 1}, samples_ns=times),
    ],
    ids=["hyperfine", "google", "rate", "ours"],
)
def test_a_median_hides_no_sample_that_is_no_measurement(mergewise, form, bad):
    Path("file").write_text(form([bad, 3, 1, 2, 4]))
    done = mergewise("compare file file")
    assert done.code == 2 and "file: ddp" in done.err and f"of {bad}, expected a measured value" in done.err


@pytest.mark.parametrize(
    "text",
    [
        nccl_table().replace("0.01 0.01 0", "0.01 0.01 3"),
        hyperfine().replace('"times', '"exit_codes": [1], "times'),
        google().replace('"run_name"', '"error_occurred": true, "run_name"'),
    ],
    ids=["nccl", "hyperfine", "google"],
)
def test_a_benchmark_that_went_wrong_has_no_value(text):
    assert set(values_of(text).values()) == {None}


@pytest.mark.parametrize(
    ("factor", "exit_code", "unit", "version", "code", "said"),
    [
        (1, 0, "second", 2, 0, "1 same"),
        (2, 0, "second", 2, 1, "1 slower"),
        (1, 7, "second", 2, 1, "exit code was 7"),
        (1, 0, "minute", 2, 2, "minute"),
        (1, 0, "second", 3, 2, "version is 3"),
    ],
)
def test_hyperfine_2_pairs_with_hyperfine_1(mergewise, factor, exit_code, unit, version, code, said):
    runs = [
        {
            "time_wall_clock": {"value": factor * time, "unit": unit},
            "time_cpu": {"value": 9, "unit": "second"},
            "exit_code": exit_code,
        }
        for time in (1, 1.01, 0.99)
    ]
    Path("a").write_text(hyperfine().replace('"times', '"parameters": {"n": "4"}, "times'))
    Path("b").write_text(
        json.dumps(
            {
                "schema_version": version,
                "results": [
                    {"command": "bin/sort", "name": "sort", "parameters": {"n": {"value": "4"}}, "measurements": runs}
                ],
            }
        )
    )
    done = mergewise("compare a b")
    assert done.code == code and said in " ".join((done.out + done.err).split())


def test_the_runs_of_one_hyperfine_file_are_launches(mergewise):
    Path("a").write_text(hyperfine(1, "old/sort"))
    Path("b").write_text(hyperfine(2, "new/sort"))
    assert "1 slower" in mergewise("compare a b --match name=old:new").out


def test_the_environment_in_nccls_json_is_not_passed_on():
    Path("file").write_text(nccl_json())
    assert read_side(Path("file"))[0].software == {"NCCL": "2.28.9", "host": "n01"}


@pytest.mark.parametrize(
    ("command", "case"),
    [
        (
            "micro_planners --benchmark_filter=spans/161 --benchmark_min_time=0.001 --benchmark_out=f",
            "timeline_spans/161",
        ),
        (
            "mergewise calibrate --ranks 2 --largest 1KiB --collectives all_reduce --variants isolated",
            "all_reduce of 1 KiB, isolated",
        ),
    ],
)
def test_real_programs_write_what_is_read(command, case):
    subprocess.run(command.split(), check=True)
    assert case in [one.fields["name"] for one in read_side(Path())]


def names_in(path):
    return {one.fields["name"]: one for one in read_side(Path(path))}


def benchmarks(*runs, **context):
    return json.dumps({"context": context, "benchmarks": [{"name": "encode", **run} for run in runs]})


@pytest.mark.parametrize(
    "runs",
    [
        [{"real_time": time, "family_index": family} for time, family in ((900, 1), (40, 0), (40, 0), (900, 1))],
        [{"real_time": time, "repetition_index": index} for time in (40, 900) for index in (0, 1)],
        [{"real_time": time, "name": f"encode{end}"} for time in (40, 900) for end in ("", "", "_mean", "_median")],
        [
            {"real_time": time, "run_name": "encode", "aggregate_name": kind}
            for time in (40, 900)
            for kind in ("mean", "median")
        ],
    ],
    ids=["interleaved", "1.5", "1.4", "aggregates"],
)
def test_two_benchmarks_of_one_name_are_two_cases(runs):
    Path("file").write_text(benchmarks(*runs))
    found = names_in("file")
    assert {name: one.value for name, one in found.items()} == {"encode": 40, "encode (2)": 900}
    assert found["encode (2)"].legacy.fields == {"name": "encode"} and found["encode"].legacy is None


@pytest.mark.parametrize(
    ("programs", "names"),
    [(["out/fast", "out/slow"], {"encode (fast)", "encode (slow)"}), (["1/speed", "2/speed"], {"encode"})],
)
def test_two_programs_do_not_share_a_case(programs, names):
    for index, program in enumerate(programs):
        Path(str(index)).write_text(benchmarks({"real_time": 40 + index}, executable=program))
    assert names_in(".").keys() == names


def test_hyperfines_commands_pair_by_their_parameters(mergewise):
    def levels(name, *values):
        return json.dumps(
            {
                "results": [
                    {
                        "command": name.format(level),
                        "parameters": {"level": str(level)},
                        "times": [level, 1.01 * level, 0.99 * level],
                    }
                    for level in values
                ]
            }
        )

    Path("a").write_text(levels("pack", 1, 3))
    Path("b").write_text(levels("pack", 3, 2, 1))
    assert mergewise("compare a b --format json").verdicts == {
        "pack, level=1": "same",
        "pack, level=3": "same",
        "pack, level=2": "missing",
    }
    assert [one.legacy.fields["name"] for one in names_in("a").values()] == ["pack", "pack (2)"]
    Path("c").write_text(levels("pack -l{}", 1, 3))
    assert {name: one.legacy for name, one in names_in("c").items()} == {"pack -l1": None, "pack -l3": None}


def test_nvbench_gives_cold_and_batch_times_and_fails_with_its_benchmark():
    Path("file").write_text(nvbench(is_skipped=True, summaries=None, skip_reason="Unexpected error: out of memory"))
    assert [(one.fields["name"], one.value, one.failed, one.machine) for one in read_side(Path("file"))] == [
        (f"copy Device=0 Elements=2^{name}", pytest.approx(value), not value, {"gpu": "A100"})
        for name, value in (("10", 1e6), ("10, batch", 9e5), ("20", None))
    ]


@pytest.mark.parametrize(
    ("factor", "noise", "code"), [(1.002, "0.004", 0), (1.1, "0.004", 1), (1.1, "0.2", 3), (1.1, "inf", 3)]
)
def test_single_files_of_nvbench_are_judged_by_the_noise_of_their_samples(mergewise, factor, noise, code):
    Path("a").write_text(nvbench())
    Path("b").write_text(nvbench(factor, noise))
    done = mergewise("compare a b")
    assert done.code == code and ("noise of its samples" in done.out) == (noise != "inf")


def test_pytest_benchmark_is_not_taken_for_google_benchmark():
    Path("file").write_text(
        json.dumps(
            {
                "machine_info": {"node": "n01", "cpu": {"brand_raw": "Xeon"}},
                "benchmarks": [
                    {"name": "test_sort", "fullname": "a.py::test_sort", "stats": {"median": 0.002, "mean": 1}}
                ],
            }
        )
    )
    one = names_in("file")["a.py::test_sort"]
    assert (one.value, one.machine, one.launch.hosts) == (2e6, {"processor": "Xeon"}, ("n01",))


def test_a_name_gives_no_command_to_a_ci_system(mergewise):
    name = "##[error]a ###vso[task.complete]"
    Path("a").write_text(hyperfine(1, name))
    Path("b").write_text(hyperfine(2, name))
    Path("c").write_text(hyperfine(-1, name))
    for done in map(mergewise, ("compare a b", "compare a c", "compare a b --format json")):
        assert "[error]" in done.out + done.err and not re.search(r"##(vso)?\[", done.out + done.err)
    assert done.verdicts == {name: "slower"}


def left_out_of(path):
    left_out = []
    measurements = read_side(path, left_out=left_out)
    return {one.launch.file for one in measurements}, {one.launch.file: one.kind for one in left_out}


@pytest.mark.parametrize(
    "form", [*FORMS[:-1], lambda factor=1: result({"ddp": factor}).replace("{", '{"started": "1",', 1)]
)
def test_a_copy_is_no_further_launch(form):
    for file, factor in (("a", 1), ("b", 1.001), ("c", 1)):
        Path(file).write_text(form(factor))
    assert left_out_of(Path()) == left_out_of([*map(Path, "abc")]) == ({"a", "b"}, {"c": "duplicate"})


def test_equal_values_of_another_start_are_another_launch():
    for file in "ab":
        Path(file).write_text(benchmarks({"real_time": 40}, date=file))
    assert left_out_of(Path()) == ({"a", "b"}, {})


def test_every_file_that_may_be_a_launch_is_accounted_for():
    files = {
        "good": google(),
        "crashed": benchmarks({"real_time": 40})[:-2],
        "empty": "",
        "notes": "hello",
        "packed.gz": "\x1f\0",
        "no-cases": '{"results": []}',
        "report.html": "<!doctype html>",
        "plan.json": '{"schema": "mergewise/plan/1"}',
        "killed": "srun: error: n01: task 3: Killed\n",
    }
    for name, text in files.items():
        Path(name).write_text(text)
    assert left_out_of(Path()) == (
        {"good"},
        {"crashed": "died", "killed": "died"} | dict.fromkeys(["empty", "notes", "packed.gz", "no-cases"], "unknown"),
    )
    with pytest.raises(BadInput, match="crashed: its JSON is cut off"):
        read_side(Path())
