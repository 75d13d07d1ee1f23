# SPDX-License-Identifier: Apache-2.0
"""The program `mergewise_steps`: its names, its JSON, its exit codes, and what `compare` makes of its output."""

import csv
import json
import re
import signal
import subprocess
from collections import Counter
from pathlib import Path

import pytest
from needs import need_nvtx_recorder
from processes import end, kill_a_rank, lines_until, result_of

QUICK = "--benchmark_min_time=0.001"
LINK = {"a_us": 2000, "gbps": 0.1}


class Steps:
    def __init__(self, program, directory):
        self.path = program.path.with_name("mergewise_steps")
        self.environment = program.environment
        self.directory = directory

    def start(self, *arguments, **variables):
        return subprocess.Popen(
            [self.path, *map(str, arguments)],
            cwd=self.directory,
            env=self.environment(**variables),
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def run(self, *arguments, status=0, **variables):
        """Returns its standard output and its standard error."""
        with self.start(*arguments, **variables) as process:
            try:
                output, errors = process.communicate(timeout=120)
            finally:
                process.kill()
        assert process.returncode == status, errors
        return output, errors

    def names(self, *arguments):
        return self.run(*arguments, "--benchmark_list_tests")[0].replace("/manual_time", "").split()


@pytest.fixture
def steps(program, tmp_path):
    return Steps(program, tmp_path)


def strict(text):
    def reject(word):
        raise AssertionError(f"{word} is not JSON")

    return json.loads(text, parse_constant=reject)


def by_strategy(document):
    return {row["name"].split("/")[2]: row for row in document["benchmarks"]}


def test_it_names_each_case_of_a_run_without_starting_a_rank(steps, program):
    names = steps.names("papers")
    assert len(set(names)) == len(names) == program.json("run", "papers", "--dry-run", "--json")["cases"]
    assert "step/resnet50/mg_wfbp/none/batch:64/ranks:2" in names
    assert "step/bert_base/omgs/dgc,density=0.01,vectors=sparse/batch:64,length:64/ranks:2" in names
    assert steps.names("papers", "--benchmark_filter=resnet50/(ddp|mg_wfbp)/none") == [
        f"step/resnet50/{strategy}/none/batch:64/ranks:2" for strategy in ("ddp", "mg_wfbp")
    ]
    assert len(steps.names("papers", "--benchmark_filter=-resnet50")) == 45
    on_gpus = steps.names("cluster", "--ranks", 16)
    assert len(set(on_gpus)) == len(on_gpus) and all(name.endswith("/ranks:16") for name in on_gpus)


def test_a_name_does_not_depend_on_the_other_cases(steps, make_config):
    capped = {"ddp": {"cap_bytes": 400}}
    (alone,) = steps.names(make_config(strategies=[capped]), "--comm-ratio", 2)
    assert alone == "step/small/ddp,cap_bytes=400/none/batch:2/ratio:2/ranks:2"
    assert alone in steps.names(make_config(strategies=["ddp", capped, "wfbp"]), "--comm-ratio", "1,2")


def test_repetitions_give_strict_json_with_the_plans_of_run(steps, program, make_config, tmp_path):
    config = make_config(strategies=["single", "wfbp"], link=LINK)
    output, _ = steps.run(
        config, QUICK, "--benchmark_repetitions=2", "--benchmark_format=json", "--benchmark_out=s.json"
    )
    document = strict(output)
    assert document["benchmarks"] == strict((tmp_path / "s.json").read_text())["benchmarks"]
    rows = [row for row in document["benchmarks"] if row["run_type"] == "iteration"]
    assert program.run("run", config, "-o", tmp_path).returncode == 0
    assert [row["buckets"] for row in rows[::2]] == [
        len(case["plan"]["groups"]) for case in result_of(tmp_path)["cases"]
    ]
    for single in rows[:2]:
        # The layers wait for 2.7 ms, and the link for 5.5 ms. No wait can end early.
        assert single["real_time"] > 8 and single["time_unit"] == "ms"
        assert single["hidden"] == 0 and single["exposed_ms"] > 5
    assert [row["hidden"] for row in document["benchmarks"] if row["name"].endswith("_cv")][0] == 0


def test_failed_and_skipped_cases_are_named_but_have_no_row(steps, make_config, tmp_path):
    config = make_config(strategies=["single", "dear"], compressors=["topk"])
    output, errors = steps.run(config, QUICK, "--benchmark_format=json", "--benchmark_repetitions=2")
    assert set(by_strategy(strict(output))) == {"single"}
    assert len(re.findall(r"step/small/dear/\S+: skipped: \w", errors)) == 1
    broken = ("--strategy-command", "mine=echo called >> calls; exit 1", "--benchmark_repetitions=2")
    output, errors = steps.run(config, QUICK, *broken, "--benchmark_format=csv", "--benchmark_out=s.json", status=3)
    assert set(by_strategy(strict((tmp_path / "s.json").read_text()))) == {"single"}
    assert {row["name"].split("/")[2] for row in csv.DictReader(output.splitlines())} == {"single"}
    assert len(re.findall(r"step/small/mine/\S+: failed: \w", errors)) == 1
    assert (tmp_path / "calls").read_text() == "called\n"
    assert "nothing was timed" in steps.run(config, "--benchmark_filter=dear", status=2)[1]


@pytest.mark.parametrize(
    ("keys", "flags", "said"),
    [
        ({}, ["--benchmark_filter=nothing"], "selects none of 5 cases"),
        ({}, ["--benchmark_filter=nothing", "--benchmark_list_tests"], "selects none of 5 cases"),
        ({}, ["--benchmark_filter=("], "expected a regular expression"),
        ({}, [r"--benchmark_filter=ranks:\d"], "write [0-9]"),
        ({}, ["--benchmark_out=missing/s.json"], "choose another with --benchmark_out"),
        ({}, ["--benchmark_out=small.yaml"], "is the file to read"),
        ({}, ["--benchmark_format=xml"], "expected one of console, json, csv"),
        ({}, ["--benchmark_repetitions=0"], "expected 1 or more"),
        ({}, ["--benchmark_min_time=long"], "give plain seconds"),
        ({}, ["--benchmark_filter", "ddp"], "--benchmark_NAME=VALUE"),
        ({}, ["--samples", "3"], "use --benchmark_min_time"),
        ({}, ["--modl", "resnet50"], "did you mean '--model'"),
        ({"ranks": [1, 2]}, [], "has a list of `ranks`"),
        (
            {"device": "cuda", "collective": "nccl", "nccl_sweep": [{"max_ctas": 1}]},
            ["--benchmark_list_tests"],
            "`nccl_sweep`",
        ),
    ],
)
def test_bad_input_is_rejected_before_any_rank_connects(steps, make_config, keys, flags, said):
    output, errors = steps.run(make_config(**keys), *flags, status=2)
    assert said in errors and "connecting" not in errors and not output


def test_a_bad_output_ends_the_other_ranks_of_a_launcher_too(steps, make_config, tmp_path):
    words = (
        make_config(),
        "--world-size",
        2,
        "--rendezvous",
        f"file:{tmp_path}/place",
        "--benchmark_out=missing/s.json",
    )
    for process in [steps.start(*words, "--rank", rank) for rank in (0, 1)]:
        code, errors = end(process, 50)
        assert code == 2 and "choose another with --benchmark_out" in errors


@pytest.mark.parametrize("kind", ["json", "console"])
def test_an_output_that_is_lost_is_a_failure(steps, make_config, kind):
    flags = ("--benchmark_out=/dev/full", f"--benchmark_out_format={kind}")
    assert "cannot write /dev/full" in steps.run(make_config(strategies=["ddp"]), QUICK, *flags, status=3)[1]


def test_a_filter_times_the_cases_that_it_lists_with_the_buckets_of_run(steps, program, make_config, tmp_path):
    fsdp = {"reshard_after_forward": False, "prefetch": "all", "reduce_scatter_buffers": "all"}
    config, selection = make_config(strategies=["single", {"fsdp": fsdp}]), r"--benchmark_filter=step/\w+/fsdp"
    (row,) = strict(steps.run(config, QUICK, selection, "--benchmark_format=json")[0])["benchmarks"]
    assert [row["name"].removesuffix("/manual_time")] == steps.names(config, selection)
    assert program.run("run", config, "-o", tmp_path).returncode == 0
    assert [row["buckets"]] == result_of(tmp_path)["verdict"]["rows"][1]["buckets"]


def test_a_case_that_failed_in_one_run_fails_the_comparison(steps, program, make_config, tmp_path):
    config = make_config(strategies=["single"])
    mine = ("--strategy-command", """mine=test ! -e broken && echo '{"groups": [3]}'""")
    steps.run(config, QUICK, *mine, "--benchmark_out=good.json")
    (tmp_path / "broken").touch()
    steps.run(config, QUICK, *mine, "--benchmark_out=failed.json", status=3)
    assert ["/mine/" in name for name in strict((tmp_path / "failed.json").read_text())["mergewise_failed"]] == [True]
    good = strict((tmp_path / "good.json").read_text())
    for side in ("base", "new"):
        (tmp_path / side).mkdir()
        for number in range(3):
            good["context"]["date"] = f"{side} {number}"
            (tmp_path / side / f"{number}.json").write_text(json.dumps(good))
    assert program.run("compare", tmp_path / "base", tmp_path / "new").returncode == 0
    (tmp_path / "failed.json").rename(tmp_path / "new/3.json")
    assert program.run("compare", tmp_path / "base", tmp_path / "new").returncode == 1


def test_an_early_failure_leaves_no_whole_file_of_the_night_before(steps, make_config, tmp_path):
    config = make_config(strategies=["single"])
    steps.run(config, QUICK, "--benchmark_out=s.json")
    alone = ("--world-size", 2, "--rank", 0, "--rendezvous", f"file:{tmp_path}/place", "--timeout", 1)
    steps.run(config, QUICK, *alone, "--benchmark_out=s.json", status=3)
    with pytest.raises(json.JSONDecodeError):
        strict((tmp_path / "s.json").read_text())


def test_a_job_with_a_ratio_says_how_it_was_fitted(steps, make_config, tmp_path):
    config = make_config(strategies=["single"], min_backward="10ms", min_latency="500us")
    steps.run(config, "--comm-ratio", 2, QUICK, "--benchmark_out=s.json")
    document = strict((tmp_path / "s.json").read_text())
    (row,) = document["benchmarks"]
    assert "link_slowed:" in row["label"] and document["mergewise_cases"][row["name"]]["fitted"]
    figures = dict(word.split(":") for word in row["label"].split() if ":" in word)
    assert float(figures["link_gbps"]) > 0 and float(figures["latency_us"]) >= 475
    assert document["context"]["mergewise_min_latency"].startswith("500.0 us")


def test_one_rank_hides_nothing_and_says_so(steps, make_config):
    output, _ = steps.run(make_config(strategies=["ddp"], ranks=[1]), QUICK, "--benchmark_format=json")
    (row,) = strict(output)["benchmarks"]
    assert "hidden" not in row and "one_rank" in row["label"]


def test_the_plans_of_a_result_can_be_timed(steps, program, make_config, tmp_path):
    assert program.run("run", make_config(strategies=["wfbp", "single"]), "-o", tmp_path).returncode == 0
    output, _ = steps.run("result.json", QUICK, "--benchmark_format=json")
    assert {name: row["buckets"] for name, row in by_strategy(strict(output)).items()} == {"wfbp": 3, "single": 1}


def ranges_of_a_rank(directory: Path) -> Counter[str]:
    events = map(json.loads, next(directory.glob("*.jsonl")).read_text().splitlines())
    return Counter(event["push"] for event in events if "push" in event)


def test_a_case_is_verified_before_it_is_timed_and_has_the_ranges_of_run(steps, program, make_config, tmp_path):
    recording = {"NVTX_INJECTION64_PATH": str(need_nvtx_recorder(program.path)), "MERGEWISE_NVTX_RECORD": str(tmp_path)}
    output, _ = steps.run(
        make_config(strategies=["ddp"]),
        "--nvtx",
        "groups",
        "--benchmark_min_time=0",
        "--benchmark_repetitions=3",
        "--benchmark_format=json",
        **recording,
    )
    ranges = ranges_of_a_rank(tmp_path)
    phases = [name.rpartition(", ")[2] for name in ranges if name.startswith("small, batch 2, ddp, none, ")]
    assert phases == ["verification", "warm-up", "measurement", "timeline"]
    assert ranges["small, batch 2, ddp, none, verification"] == 1
    timed = sum(row["iterations"] for row in strict(output)["benchmarks"] if row["run_type"] == "iteration")
    assert sum(count for name, count in ranges.items() if name.startswith("step of ")) == timed == 3


@pytest.mark.slow
def test_interleaved_sets_each_keep_their_own_link(steps, make_config):
    # The higher ratio slows the link, so a step that took the other job's rate would be too short.
    config = make_config(strategies=["single"], link=LINK, min_backward="10ms", compressors=["none"])
    flags = ("--benchmark_repetitions=4", "--benchmark_enable_random_interleaving", "--benchmark_format=json")
    output, errors = steps.run(config, "--comm-ratio", "1,6", QUICK, *flags)
    rows = [row for row in strict(output)["benchmarks"] if row["run_type"] == "iteration"]
    slowed = [row["exposed_ms"] for row in rows if "/ratio:6/" in row["name"]]
    assert len(rows) == 8 and len(slowed) == 4 and min(slowed) > 50
    assert errors.count("select one of each with --benchmark_filter") == 1


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["signal", "dead rank"])
def test_an_interrupted_output_stays_cut_off_and_compare_says_so(steps, program, make_config, tmp_path, fault):
    config = make_config(strategies=["single"], compressors=["none", "fp16"])
    process = steps.start(config, "--benchmark_min_time=2", "--benchmark_out=s.json")
    lines_until(process, "with fp16, 2 ranks: preparing")
    if fault == "signal":
        process.send_signal(signal.SIGINT)
        code, errors = end(process, 60)
        assert code == 3 and "stopped by a signal" in errors
    else:
        kill_a_rank(process, 2, 1)
    assert len(strict((tmp_path / "s.json").read_text() + "]}")["benchmarks"]) == 1
    assert program.run("compare", tmp_path / "s.json", tmp_path / "s.json").returncode != 0


@pytest.mark.slow
def test_compare_takes_another_link_for_another_machine(steps, program, make_config, tmp_path):
    for side, gbps in (("base", 0.1), ("new", 0.02)):
        (tmp_path / side).mkdir()
        for number in range(3):
            config = make_config(strategies=["single"], link=LINK | {"gbps": gbps})
            steps.run(config, QUICK, f"--benchmark_out={side}/{number}.json")
    context = strict((tmp_path / "base/0.json").read_text())["context"]
    assert context["mergewise_hosts"] == "1 host with 2 ranks" and context["mergewise_device"].startswith("cpu, ")
    done = program.run("compare", tmp_path / "base", tmp_path / "new")
    assert done.returncode == 3 and "0.02 Gbit/s" in " ".join((done.stdout + done.stderr).split())


def test_the_help_has_the_flags_of_a_job_and_of_the_library(steps):
    output, _ = steps.run("--help")
    assert all(flag in output for flag in ("--model", "--device", "--rendezvous", "--benchmark_filter"))
    assert "Commands" not in output
